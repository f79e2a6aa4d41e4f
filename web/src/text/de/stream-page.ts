import type { streamPage as en } from "../en/stream-page";

export const streamPage: typeof en = {
  index: "Abschnitte",
  access: "Zugriff",
  recording: "Aufzeichnung",
  schedule: "Ankündigung",
  playback: "Wiedergabe",
  ended: "Die Übertragung ist beendet",
  lasted: "Dauer",
  peak: "Meiste Zuschauer",
  statistics: "Statistik ansehen",
};

import type { usage as english } from "../en/usage";

export const usage: typeof english = {
  title: "Nutzung pro Tag",
  month: "Monat (UTC)",
  csv: "CSV herunterladen",
  none: "In diesem Monat wurde nichts genutzt.",
  measures: {
    sent: "Datenvolumen",
    watched: "Wiedergabezeit",
    live: "Sendezeit",
    stored: "Speicher, höchstens",
    transcoding: "Transcodierung",
  },
  kinds: { replay: "Aufzeichnungen", download: "Downloads", restream: "Restreams" },
  peak: (amount, day) => `Höchstwert: ${amount} am ${day}`,
};

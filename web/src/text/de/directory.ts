import type { directory as english } from "../en/directory";
import { counted } from "../language";

export const directory: typeof english = {
  title: "Jetzt live",
  streams: counted("Livestream", "Livestreams"),
  looking: "Livestreams werden geladen …",
  none: "Gerade ist niemand live",
  noneYet: "Neue Streams erscheinen hier automatisch.",
  beFirst: "Oder mach den Anfang: Eine Kamera genügt.",
  upcoming: "Demnächst",
  replays: "Wiederholungen",
  search: "Streams suchen",
  clear: "Suche löschen",
  sort: "Sortieren nach",
  byViewers: "Meiste Zuschauer",
  byNewest: "Neueste zuerst",
  noMatch: (search) => `Keine Livestreams für „${search}“`,
  noMatchNext: "Prüfe die Schreibweise, oder suche nach dem Namen eines Streamers.",
};

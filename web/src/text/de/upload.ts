import type { upload as english } from "../en/upload";

export const upload: typeof english = {
  choose: (what) => `${what} hinzufügen`,
  change: (what) => `${what} ändern`,
  remove: "Entfernen",
  unreadable: "Diese Datei ist kein Bild, das dein Browser lesen kann.",
};

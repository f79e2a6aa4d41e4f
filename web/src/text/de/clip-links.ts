import type { clipLink as english } from "../en/clip-links";

export const clipLink: typeof english = {
  share: "Ausschnitt teilen",
  means:
    "Wer den Link hat, kann diesen Ausschnitt ansehen und herunterladen, auch wenn er zu einem Entwurf gehört. Dafür ist kein Konto nötig, und der Rest des Streams bleibt verborgen.",
  checking: "Anfang und Ende werden geprüft …",
  notPast: "Du kannst einen Ausschnitt teilen, sobald sein Ende in der Vergangenheit liegt.",
  create: "Link erstellen",
  link: "Link zum Ausschnitt",
  send: "Kopiere den Link jetzt. Du kannst ihn später nicht mehr sehen. Er spielt nichts mehr ab, wenn seine Aufzeichnungen ablaufen oder gelöscht werden.",
  close: "Schließen",
  title: "Links zu Ausschnitten",
  expires: (time) => `läuft am ${time} ab`,
  revokeWhat: (title) => `${title} widerrufen`,
};

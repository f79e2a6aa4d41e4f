import type { timeline as english } from "../en/timeline";
import { counted } from "../language";

export const timeline: typeof english = {
  title: "Zeitleiste",
  dateAndTime: "Datum und Uhrzeit",
  go: "Los",
  earlier: "Früher",
  later: "Später",
  zoom: "Zoom",
  repeated: "Diese Uhrzeit gibt es zweimal",
  skipped: "Diese Uhrzeit gibt es wegen der Zeitumstellung nicht.",
  since: (date) => `Aufgezeichnet seit ${date}`,
  nothingAt: (time) => `Für ${time} gibt es keine Aufzeichnung.`,
  badLink: "Die Zeit in diesem Link ist ungültig. Wähle oben Datum und Uhrzeit.",
  badClip: "Das Ende muss nach dem Anfang liegen, höchstens 24 Stunden.",
  link: "Link zu dieser Stelle",
  linkTo: (time) => `Link zu ${time}`,
  linkIsPrivate: "Dieser Stream ist privat. Der Link öffnet ihn nur für Personen, die schon Zugriff haben.",
  shareInstead: "Um anderen diese Stelle zu zeigen, wähle „Ausschnitt“ und dann „Ausschnitt teilen“.",
  linkHasAccess:
    "Dieser Link gibt deinen Zugriff weiter: Er öffnet den Livestream, seine Zeitleiste und seine Aufzeichnungen.",
  next: "Nächster Teil",
  gaps: counted("Lücke in diesem Zeitraum", "Lücken in diesem Zeitraum"),
  newestOnly: (count) => `Nur die neuesten ${count} werden angezeigt.`,
  reasons: {
    offline: "Der Stream war offline.",
    stopped: "Die Aufzeichnung war gestoppt.",
    disk_full: "Die Festplatte des Servers war voll.",
    quota_exceeded: "Der Speicher des Kontos war voll.",
    missing: "Gelöscht, verloren oder nicht aufgezeichnet.",
  },
};

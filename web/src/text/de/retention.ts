import type { retention as english } from "../en/retention";
import { counted } from "../language";

export const retention: typeof english = {
  title: "Speicher",
  stored: "Gespeichert",
  kept: "Zum Behalten markiert",
  perDay: "Pro Tag",
  diskHolds: "Die Festplatte reicht für",
  days: counted("Tag", "Tage"),
  underADay: "unter 24 Stunden",
  fillsUp: (time) => `Zeit, bis die Festplatte voll ist: ${time}. Verkürze die Aufbewahrung oder schaffe Platz.`,
  paused: (since) => `Die Aufzeichnung pausiert seit ${since} und geht automatisch weiter.`,
  forever: "Aufzeichnungen bleiben, bis du sie löschst.",
  byAge: (days) => `Aufzeichnungen bleiben ${days} erhalten.`,
  bySize: (size) => `Ab ${size} laufen die ältesten Aufzeichnungen ab.`,
  change: "Aufbewahrung ändern",
  replaces: (count) => `Das ersetzt beide Limits von ${counted("Kamera", "Kameras")(count)}.`,
  stoppedAt: (title, done, all) =>
    `Die Aufbewahrung ist für ${done} von ${all} Kameras gespeichert. Bei „${title}“ schlug sie fehl:`,
  maxDays: "Aufbewahrung in Tagen",
  maxSize: "Größenlimit in GB",
  siteDefault: "Standard, falls festgelegt",
  noLimit: "Kein Limit",
  byDefault: (days) => `Standard: ${days}`,
  expires:
    "Aufzeichnungen über diesen Limits laufen gleich nach dem Speichern ab, die ältesten zuerst. Mit „Behalten“ markierte und veröffentlichte Wiederholungen bleiben.",
  grace: (time) =>
    `Abgelaufene Aufzeichnungen lassen sich ${time} lang wiederherstellen, falls ihr Platz nicht früher gebraucht wird.`,
  noGrace: "Abgelaufene Aufzeichnungen werden sofort gelöscht.",
  expired: {
    title: "Abgelaufene Aufzeichnungen",
    means: "Niemand kann sie ansehen. Eine wiederhergestellte Aufzeichnung wird mit „Behalten“ markiert.",
    erased: (time) => `Wird am ${time} gelöscht, bei Platzmangel früher`,
    waits: "Ihre Schonfrist endet nicht, solange der Ablauf pausiert",
    restore: "Wiederherstellen",
    restoreWhat: (title) => `${title} wiederherstellen`,
  },
  keep: "Behalten",
  keepMeans: "Diese Aufzeichnung nie automatisch löschen",
  gaps: counted("Lücke in den letzten 7 Tagen", "Lücken in den letzten 7 Tagen"),
};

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
  bySize: (size) => `Ab ${size} werden die ältesten Aufzeichnungen gelöscht.`,
  change: "Aufbewahrung ändern",
  maxDays: "Aufbewahrung in Tagen",
  maxSize: "Größenlimit in GB",
  noLimit: "Kein Limit",
  byDefault: (days) => `Standard: ${days}`,
  deletes:
    "Aufzeichnungen über diesen Limits werden gleich nach dem Speichern gelöscht, die ältesten zuerst. Mit „Behalten“ markierte bleiben.",
  keep: "Behalten",
  keepMeans: "Diese Aufzeichnung nie automatisch löschen",
  gaps: counted("Lücke in den letzten 7 Tagen", "Lücken in den letzten 7 Tagen"),
};

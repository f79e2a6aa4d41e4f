import type { expiry as english } from "../en/expiry";

export const expiry: typeof english = {
  paused: "Der Ablauf pausiert: Keine Aufzeichnung läuft ab, und keine Schonfrist endet.",
  reasons: {
    restored:
      "Ein Backup wurde eingespielt. Ihm fehlt vielleicht ein späteres „Behalten“ oder eine längere Aufbewahrung.",
    time_jump:
      "Die Zeit ist gesprungen, etwa nach einem langen Ausfall oder durch eine falsche Uhr. Nach der Schonfrist geht der Ablauf von selbst weiter.",
    clock:
      "Die Uhr der Datenbank weicht von der Uhr der Server ab. Der Ablauf geht weiter, sobald beide übereinstimmen.",
  },
  askAdmin: "Ein Administrator kann ihn fortsetzen.",
  resume: "Ablauf fortsetzen",
  resumeAsk: "Ablauf für alle Streams fortsetzen?",
  resumeMeans:
    "Aufzeichnungen außerhalb der Aufbewahrung ihres Streams laufen ab und werden nach der Schonfrist gelöscht. Prüfe vorher die Aufbewahrung und die Markierungen „Behalten“.",
};

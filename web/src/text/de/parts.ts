import type { parts as english } from "../en/parts";

export const parts: typeof english = {
  isPart: "Diese Aufzeichnung ist ein Teil einer Veranstaltung.",
  openWhole: "Ganze Veranstaltung öffnen",
  unfinished: "Die Veranstaltung wird noch aufgezeichnet oder gespeichert. Danach erscheint sie hier.",
  part: (place) => `Teil ${place}`,
  partsMean:
    "Die Veranstaltung läuft ohne ihre Pausen. Öffne einen Teil, um einen Clip zu schneiden oder Untertitel hochzuladen.",
};

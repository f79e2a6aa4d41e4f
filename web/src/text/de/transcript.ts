import type { transcript as english } from "../en/transcript";

export const transcript: typeof english = {
  title: "Transkript",
  search: "Transkript durchsuchen",
  language: "Sprache des Transkripts",
  matches: (count) => `${count || "Keine"} Treffer`,
  earlier: "Frühere Zeilen anzeigen",
  later: "Spätere Zeilen anzeigen",
  files: "Untertiteldateien",
  filesHint:
    "Eine WebVTT- oder SubRip-Datei ersetzt die Untertitel ihrer Sprache. Ihre Zeiten gelten für die ungekürzte Aufzeichnung.",
  live: "aus der Übertragung",
  uploaded: "hochgeladen",
  download: "WebVTT herunterladen",
  remove: "Datei entfernen",
  removeConfirm: "Die Datei wird gelöscht. Falls die Übertragung Untertitel hatte, erscheinen diese wieder.",
  code: "Sprachcode",
  invalidCode: "Gib einen Sprachcode ein, etwa de oder pt-BR.",
  upload: "Untertitel hochladen",
  saved: (count) => `${count} Untertitel gespeichert.`,
};

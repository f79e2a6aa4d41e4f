import type { offer as english } from "../en/offers";

export const offer: typeof english = {
  title: "Anfragen zum Verwalten",
  means:
    "Wenn du annimmst, steht der Stream in deiner Liste. Sein Besitzer kann ihn dir dann auch übergeben, und seine Aufzeichnungen zählen danach zu deinem Speicher.",
  owner: (name) => `Besitzer: ${name}`,
  accept: "Annehmen",
  decline: "Ablehnen",
  declineAsk: (title) => `Die Verwaltung von „${title}“ ablehnen?`,
  declineMeans:
    "Du kannst ihn dann nicht mehr verwalten. Schlüssel und Links, die du für ihn erstellt hast, werden ungültig.",
};

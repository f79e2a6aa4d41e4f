import type { clipPage as english } from "../en/clip-page";

export const clipPage: typeof english = {
  loading: "Ausschnitt wird geladen …",
  expires: (time) => `Dieser Link läuft am ${time} ab.`,
  invalid: "Dieser Link zu einem Ausschnitt funktioniert nicht",
  invalidWhy:
    "Er ist abgelaufen, widerrufen oder unvollständig. Bitte die Person, die ihn geschickt hat, um einen neuen.",
};

import type { copy as english } from "../en/copy";

export const copy: typeof english = {
  copy: "Kopieren",
  what: (label) => `${label} kopieren`,
  copied: "Kopiert",
  failed: "Bitte markieren und kopieren",
  show: "Anzeigen",
  showWhat: (label) => `${label} anzeigen`,
  hide: "Verbergen",
  hideWhat: (label) => `${label} verbergen`,
};

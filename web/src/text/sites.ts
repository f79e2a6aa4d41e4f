/** The notice of an iframe on a site that is not allowed. It loads only inside frames. */
import { bundled } from "./language";

export const sites = bundled({
  en: { refused: "This stream can't be played on this site." },
  de: { refused: "Dieser Stream ist auf dieser Website nicht verfügbar." },
});

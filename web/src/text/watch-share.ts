/** Texts of the watch page's share dialog. */
import { watchShare as de } from "./de/watch-share";
import { watchShare as en } from "./en/watch-share";
import { bundled } from "./language";

export const watchShareTexts = bundled({ en, de });

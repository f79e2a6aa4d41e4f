/** Texts of the page that a clip link opens. */
import { clipPage as de } from "./de/clip-page";
import { clipPage as en } from "./en/clip-page";
import { bundled } from "./language";

export const clipPageTexts = bundled({ en, de });

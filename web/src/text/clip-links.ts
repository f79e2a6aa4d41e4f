/** Texts for managers who share clips. */
import { clipLink as de } from "./de/clip-links";
import { clipLink as en } from "./en/clip-links";
import { bundled } from "./language";

export const clipLinkTexts = bundled({ en, de });

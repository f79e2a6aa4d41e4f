/** Texts for an event of several recordings. */
import { parts as de } from "./de/parts";
import { parts as en } from "./en/parts";
import { bundled } from "./language";

export const partTexts = bundled({ en, de });

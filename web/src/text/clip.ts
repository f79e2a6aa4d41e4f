/** Texts of the clip form, in the reader's language. The player does not load them. */
import { clip as de } from "./de/clip";
import { clip as en } from "./en/clip";
import { bundled } from "./language";

export const clip = bundled({ en, de });

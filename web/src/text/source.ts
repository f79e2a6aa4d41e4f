/** Texts of a stream's source, in the reader's language. The player does not load them. */
import { source as de } from "./de/source";
import { source as en } from "./en/source";
import { bundled } from "./language";

export const sourceTexts = bundled({ en, de });

/** Texts of copy buttons, in the reader's language. The player does not load them. */
import { copy as de } from "./de/copy";
import { copy as en } from "./en/copy";
import { bundled } from "./language";

export const copyTexts = bundled({ en, de });

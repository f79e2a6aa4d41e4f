/** Texts of image uploads, in the reader's language. The player does not load them. */
import { upload as de } from "./de/upload";
import { upload as en } from "./en/upload";
import { bundled } from "./language";

export const uploadTexts = bundled({ en, de });

/** Texts that say what viewers really get of a trim or clip. */
import { cut as de } from "./de/cut";
import { cut as en } from "./en/cut";
import { bundled } from "./language";

export const cutTexts = bundled({ en, de });

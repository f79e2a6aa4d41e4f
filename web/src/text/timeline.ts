/** Texts of a stream's timeline. */
import { timeline as de } from "./de/timeline";
import { timeline as en } from "./en/timeline";
import { bundled } from "./language";

export const timeline = bundled({ en, de });

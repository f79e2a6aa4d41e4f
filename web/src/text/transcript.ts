/** Texts of a recording's transcript and caption files. */
import { transcript as de } from "./de/transcript";
import { transcript as en } from "./en/transcript";
import { bundled } from "./language";

export const transcript = bundled({ en, de });

/** Texts of the usage charts. */
import { usage as de } from "./de/usage";
import { usage as en } from "./en/usage";
import { bundled } from "./language";

export const usageTexts = bundled({ en, de });

/** Texts of viewer limits, monthly traffic and an event's capacity. */
import { limits as de } from "./de/limits";
import { limits as en } from "./en/limits";
import { bundled } from "./language";

export const limitTexts = bundled({ en, de });

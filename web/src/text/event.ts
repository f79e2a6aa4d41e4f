/** Texts for the people who run an event. */
import { event as de } from "./de/event";
import { event as en } from "./en/event";
import { bundled } from "./language";

export const eventTexts = bundled({ en, de });

/** Texts for an event's viewers. They load after the player. */
import { audience as de } from "./de/audience";
import { audience as en } from "./en/audience";
import { bundled } from "./language";

export const audienceTexts = bundled({ en, de });

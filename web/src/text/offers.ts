/** Texts of the streams that a user has been asked to manage. */
import { offer as de } from "./de/offers";
import { offer as en } from "./en/offers";
import { bundled } from "./language";

export const offerTexts = bundled({ en, de });

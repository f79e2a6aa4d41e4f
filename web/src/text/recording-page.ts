/** Texts of a recording's page. */
import { recordingPage as de } from "./de/recording-page";
import { recordingPage as en } from "./en/recording-page";
import { bundled } from "./language";

export const recordingPageTexts = bundled({ en, de });

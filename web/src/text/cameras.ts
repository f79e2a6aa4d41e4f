/** Texts of the cameras' pages. */
import { cameras as de } from "./de/cameras";
import { cameras as en } from "./en/cameras";
import { bundled } from "./language";

export const cameraTexts = bundled({ en, de });

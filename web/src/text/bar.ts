/** Texts of the player's controls, in the reader's language. They load with the controls, so that they do not delay the first frame. */
import { bar as de } from "./de/bar";
import { bar as en } from "./en/bar";
import { bundled } from "./language";

export const bar = bundled({ en, de });

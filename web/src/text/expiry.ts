/** Texts of the pause in the expiry of recordings. */
import { expiry as de } from "./de/expiry";
import { expiry as en } from "./en/expiry";
import { bundled } from "./language";

export const expiryTexts = bundled({ en, de });

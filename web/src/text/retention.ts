/** Texts of a stream's storage and retention. */
import { retention as de } from "./de/retention";
import { retention as en } from "./en/retention";
import { bundled } from "./language";

export const retention = bundled({ en, de });

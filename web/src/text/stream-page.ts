/** Texts of a stream's settings sections, and of the end of its broadcast. */
import { streamPage as de } from "./de/stream-page";
import { streamPage as en } from "./en/stream-page";
import { bundled } from "./language";

export const streamPage = bundled({ en, de });

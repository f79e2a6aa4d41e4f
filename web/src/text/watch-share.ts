/** Texts of the watch page's share dialog. */
import type { watchShare as english } from "./en/watch-share";
import { texts } from "./language";

export const watchShareTexts = texts(import.meta.glob<typeof english>("./*/watch-share.ts", { import: "watchShare" }));

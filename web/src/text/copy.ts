/** Texts of copy buttons, in the reader's language. The player does not load them. */
import type { copy as english } from "./en/copy";
import { texts } from "./language";

export const copyTexts = texts(import.meta.glob<typeof english>("./*/copy.ts", { import: "copy" }));

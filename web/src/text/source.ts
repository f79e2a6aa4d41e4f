/** Texts of a stream's source, in the reader's language. The player does not load them. */
import type { source as english } from "./en/source";
import { texts } from "./language";

export const sourceTexts = texts(import.meta.glob<typeof english>("./*/source.ts", { import: "source" }));

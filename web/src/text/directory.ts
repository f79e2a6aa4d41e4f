/** Texts of the home page, in the reader's language. The embedded player does not load them. */
import type { directory as english } from "./en/directory";
import { texts } from "./language";

export const directoryTexts = texts(import.meta.glob<typeof english>("./*/directory.ts", { import: "directory" }));

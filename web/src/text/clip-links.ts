/** Texts for managers who share clips. */
import type { clipLink as english } from "./en/clip-links";
import { texts } from "./language";

export const clipLinkTexts = texts(import.meta.glob<typeof english>("./*/clip-links.ts", { import: "clipLink" }));

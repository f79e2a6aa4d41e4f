/** Texts for an event of several recordings. */
import type { parts as english } from "./en/parts";
import { texts } from "./language";

export const partTexts = texts(import.meta.glob<typeof english>("./*/parts.ts", { import: "parts" }));

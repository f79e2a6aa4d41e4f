/** Texts of the clip form, in the reader's language. The player does not load them. */
import type { clip as english } from "./en/clip";
import { texts } from "./language";

export const clip = texts(import.meta.glob<typeof english>("./*/clip.ts", { import: "clip" }));

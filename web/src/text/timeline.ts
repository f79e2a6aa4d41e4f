/** Texts of a stream's timeline. */
import type { timeline as english } from "./en/timeline";
import { texts } from "./language";

export const timeline = texts(import.meta.glob<typeof english>("./*/timeline.ts", { import: "timeline" }));

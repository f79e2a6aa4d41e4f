/** Texts that say what viewers really get of a trim or clip. */
import type { cut as english } from "./en/cut";
import { texts } from "./language";

export const cutTexts = texts(import.meta.glob<typeof english>("./*/cut.ts", { import: "cut" }));

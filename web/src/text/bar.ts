/** Texts of the player's controls, in the reader's language. They load with the controls, so that they do not delay the first frame. */
import type { bar as english } from "./en/bar";
import { texts } from "./language";

export const bar = texts(import.meta.glob<typeof english>("./*/bar.ts", { import: "bar" }));

/** Texts of a recording's transcript and caption files. */
import type { transcript as english } from "./en/transcript";
import { texts } from "./language";

export const transcript = texts(import.meta.glob<typeof english>("./*/transcript.ts", { import: "transcript" }));

/** Texts of the pages for signed-in users, in the reader's language. */
import { problemTexts } from "./common";
import type { studio as english } from "./en/studio";
import { texts } from "./language";

export const studio = texts(import.meta.glob<typeof english>("./*/studio.ts", { import: "studio" }));
problemTexts.push(() => studio.refusals);

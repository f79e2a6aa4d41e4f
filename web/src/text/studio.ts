/** Texts of the pages for signed-in users, in the reader's language. */
import { problemTexts } from "./common";
import { studio as english } from "./en/studio";
import { texts } from "./language";

export const studio = texts("studio", english);
problemTexts.push(() => studio.refusals);

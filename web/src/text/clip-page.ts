/** Texts of the page that a clip link opens. */
import type { clipPage as english } from "./en/clip-page";
import { texts } from "./language";

export const clipPageTexts = texts(import.meta.glob<typeof english>("./*/clip-page.ts", { import: "clipPage" }));

/** Texts of a recording's page. */
import type { recordingPage as english } from "./en/recording-page";
import { texts } from "./language";

export const recordingPageTexts = texts(
  import.meta.glob<typeof english>("./*/recording-page.ts", { import: "recordingPage" }),
);

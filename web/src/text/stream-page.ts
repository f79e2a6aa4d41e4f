/** Texts of a stream's settings sections, and of the end of its broadcast. */
import type { streamPage as english } from "./en/stream-page";
import { texts } from "./language";

export const streamPage = texts(import.meta.glob<typeof english>("./*/stream-page.ts", { import: "streamPage" }));

/** Texts of a streamer's page, in the reader's language. The player does not load them. */
import type { streamer as english } from "./en/streamer";
import { texts } from "./language";

export const streamerTexts = texts(import.meta.glob<typeof english>("./*/streamer.ts", { import: "streamer" }));

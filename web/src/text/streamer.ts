/** Texts of a streamer's page, in the reader's language. The player does not load them. */
import { streamer as de } from "./de/streamer";
import { streamer as en } from "./en/streamer";
import { bundled } from "./language";

export const streamerTexts = bundled({ en, de });

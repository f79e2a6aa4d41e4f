/** Texts of the video setting and of OBS's multitrack video. */
import { tracks as de } from "./de/tracks";
import { tracks as en } from "./en/tracks";
import { bundled } from "./language";

export const tracks = bundled({ en, de });

/** Texts of the video setting and of OBS's multitrack video. */
import type { tracks as english } from "./en/tracks";
import { texts } from "./language";

export const tracks = texts(import.meta.glob<typeof english>("./*/tracks.ts", { import: "tracks" }));

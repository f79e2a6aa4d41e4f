import type { AudioChoice } from "../api/schema";

/** The video codecs other than H.264, and the audio tracks, that a recording's multivariant playlist names. */
export function tracksOf(playlist: string): { codecs: string[]; audio: AudioChoice[] } {
  const renditions = playlist.match(/^#EXT-X-MEDIA:.*TYPE=AUDIO.*/gm) ?? [];
  return {
    codecs: /CODECS="([^"]*)"/.exec(playlist)?.[1]?.match(/(hvc1|hev1|av01|vp09)[^,]*/g) ?? [],
    audio: renditions.map((line) => ({
      index: Number(/tracks=a(\d+)/.exec(line)?.[1] ?? 0),
      language: /LANGUAGE="([^"]*)"/.exec(line)?.[1] ?? null,
    })),
  };
}

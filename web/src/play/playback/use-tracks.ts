/** The viewer's choice of rendition and audio language. It outlasts sessions, and tracks that are missing for a while. */
import { useEffect, useState } from "preact/hooks";
import type { AudioChoice, Live } from "../../api/schema";
import type { HlsRates } from "../hls";
import type { Replay } from "../recording";
import { available } from "../session";
import type { Playing, Wanted } from "../use-player";
import type { Selection } from "../variants";
import type { Source } from "./state";

interface Tracks {
  /** The language or index that a session asks for. */
  audio: string | number;
  selection: Selection;
  menus: (way: Source, rates: Partial<HlsRates> | undefined) => Pick<Playing, "quality" | "audio">;
}

export function useTracks(preset: Wanted["audio"], media: Live["media"], replay: Replay | undefined): Tracks {
  const [pinned, pin] = useState<string>();
  const [audio, choose] = useState(preset);
  useEffect(() => choose(preset), [preset]);
  const offered = media?.renditions ?? [];
  const tracks = media?.audio_tracks ?? replay?.audioTracks ?? [];
  const index = indexOf(audio, tracks);
  return {
    audio: replay ? audio || 0 : index,
    selection: { pinned, offered },
    menus(way, rates) {
      // An HLS session keeps listing a variant after it was removed from the ladder.
      const variants = rates?.renditions?.filter(({ name }) => available(name, offered)) ?? [];
      const renditions = way === "webrtc" ? offered : variants;
      return { quality: { renditions, pinned: available(pinned, renditions), pin }, audio: { tracks, index, choose } };
    },
  };
}

/** The main track plays while the chosen one is missing. `de` also matches `de-CH`. */
const indexOf = (audio: Wanted["audio"], tracks: readonly AudioChoice[]): number =>
  tracks.find(({ index, language }) => `${index}` === audio || language?.concat("-").startsWith(`${audio}-`))?.index ??
  0;

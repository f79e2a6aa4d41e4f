/**
 * Starts HLS playback at a keyframe. With a long keyframe interval some segments contain none. If hls.js starts on one in MPEG-TS it finds
 * no SPS, creates an audio buffer only, and fails when video appears.
 */
import type Hls from "hls.js/light";
import { keyframeOffset } from "./mpegts";

/** Segments searched on each side of the target position. */
const SEARCH_SEGMENTS_MAX = 4;
const PROBE_TIMEOUT_MS = 20_000;

/** Times are in seconds. */
export interface Segment {
  url: string;
  start: number;
  duration: number;
}

/** The position of the nearest keyframe in or before the segment at `target`, else of the first one after it. */
export async function findKeyframe(segments: readonly Segment[], target: number): Promise<number | undefined> {
  const before = segments.filter(({ start }) => start <= target).slice(-SEARCH_SEGMENTS_MAX);
  const after = segments.filter(({ start }) => start > target).slice(0, SEARCH_SEGMENTS_MAX);
  for (const { url, start, duration } of [...before.reverse(), ...after]) {
    // Segments are immutable, so hls.js gets this one from the browser's cache.
    const response = await fetch(url, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) });
    // The oldest segment of a live playlist can expire at any moment.
    if (!response.ok) continue;
    const offset = keyframeOffset(new Uint8Array(await response.arrayBuffer()));
    if (offset !== undefined) return start + Math.min(offset, duration);
  }
  return undefined;
}

export type Playlist = NonNullable<Hls["latestLevelDetails"]>;

/** Its init section declares the tracks, so it needs no search for a keyframe (see `long-gop.ts`). */
export const isFragmentedMp4 = ({ fragments }: Playlist): boolean => Boolean(fragments[0]?.initSegment);

/** The start position that leaves the choice to hls.js. */
export const LIVE_EDGE = -1;

/**
 * Loads playlists but no media until `choose` returns a position, then starts there. It is called again when the playlist changes.
 * `hls` must have `autoStartLoad: false`. Never settles if `hls` is destroyed first.
 */
export function startAt(hls: Hls, choose: (playlist: Playlist) => Promise<number | undefined>): Promise<number> {
  const { Events } = hls.constructor as typeof Hls;
  let state: "idle" | "choosing" | "done" = "idle";
  hls.once(Events.DESTROYING, () => {
    state = "done";
  });
  hls.once(Events.MANIFEST_PARSED, () => {
    hls.startLoad();
    hls.pauseBuffering();
    // Safari's ManagedMediaSource can resume buffering at any time.
    hls.config.initialLiveManifestSize = Number.POSITIVE_INFINITY;
  });
  return new Promise((resolve, reject) => {
    const chosen = (position: number | undefined): void => {
      if (state === "done") return;
      state = position === undefined ? "idle" : "done";
      if (position === undefined) return;
      hls.config.initialLiveManifestSize = 1;
      // `startLoad` would cancel the blocking playlist reload.
      if (position === LIVE_EDGE) hls.resumeBuffering();
      else hls.startLoad(position);
      resolve(position);
    };
    hls.on(Events.LEVEL_UPDATED, (_, { details }) => {
      if (state !== "idle") return;
      state = "choosing";
      choose(details).then(chosen, (cause) => state === "done" || reject(cause));
    });
  });
}

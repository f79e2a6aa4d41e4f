/** Corrections to hls.js for fragmented MP4 whose GOPs span several segments. */
import type Hls from "hls.js/light";
import type { Fragment, HlsConfig, LevelDetails, MediaFragment, Part } from "hls.js/light";
import { startsWithKeyframe } from "./mp4";
import { startSeekController } from "./start-seek";

/** Segments searched for a keyframe: over 30 s. */
const SEARCH_SEGMENTS_MAX = 16;
const PROBE_RANGE = "bytes=0-4095";
const PROBE_TIMEOUT_MS = 5_000;
/** The index that makes hls.js load a whole segment. */
const NO_PART = -1;

/** A segment that cannot be read counts as independent, so that hls.js loads it and handles the error. */
const isIndependent = (url: string): Promise<boolean> =>
  fetch(url, { headers: { Range: PROBE_RANGE }, cache: "no-store", signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) })
    .then((response) => response.arrayBuffer())
    .then(startsWithKeyframe, () => true);

/**
 * Reloads of a private recording can have a new credential in every URL. hls.js would append the same initialization section again, after which the
 * browser drops video until the next keyframe, and loading stops.
 */
function reuseInitSection(next: MediaFragment | null, loaded: Fragment | null | undefined): void {
  if (next && loaded?.data && next.initSegment?.url.split("?")[0] === loaded.url.split("?")[0])
    next.initSegment = loaded;
}

/** After a seek, loads every segment from the previous keyframe on. hls.js 1.7 would skip to the next keyframe. */
export function recordingController(Library: typeof Hls): HlsConfig["streamController"] {
  return class extends startSeekController(Library) {
    /** By media sequence number; `undefined` while it is being read. */
    #independent = new Map<number, boolean | undefined>();

    protected override getNextFragment(position: number, playlist: LevelDetails): MediaFragment | null {
      const next = this.#nextDecodable(position, playlist);
      reuseInitSection(next, this.fragPrevious?.initSegment);
      return next;
    }

    #nextDecodable(position: number, playlist: LevelDetails): MediaFragment | null {
      const wanted = super.getNextFragment(position, playlist);
      const previous = this.fragPrevious?.sn;
      if (!wanted?.initSegment || wanted.sn === previous) return wanted;
      const end = wanted.sn + 1 - playlist.startSN;
      for (const segment of playlist.fragments.slice(Math.max(0, end - SEARCH_SEGMENTS_MAX), end).reverse()) {
        if (segment.cc !== wanted.cc) break;
        const decodable = segment.sn - 1 === previous || this.#probe(segment);
        // hls.js asks again when the probe has answered.
        if (decodable === undefined) return null;
        if (!decodable) continue;
        if (segment !== wanted) this.fragmentTracker.removeFragment(segment);
        return segment;
      }
      return wanted;
    }

    #probe({ sn, url }: MediaFragment): boolean | undefined {
      if (!this.#independent.has(sn)) {
        this.#independent.set(sn, undefined);
        void isIndependent(url).then((independent) => {
          this.#independent.set(sn, independent);
          // hls.js would wait up to 100 ms for its timer, which runs until loading is stopped.
          if (this.hasInterval()) this.tick();
        });
      }
      return this.#independent.get(sn);
    }
  };
}

/**
 * For live streams, which start at a keyframe by EXT-X-START. With B-frames, the buffer ends slightly before a segment does. hls.js then chooses
 * that segment again: it stops loading parts, or reloads the segment, after which the browser drops video until the next keyframe.
 */
export function liveController(Library: typeof Hls): HlsConfig["streamController"] {
  return class extends startSeekController(Library) {
    protected override getNextFragment(position: number, playlist: LevelDetails): MediaFragment | null {
      const next = super.getNextFragment(position, playlist);
      if (!next || next.sn !== this.fragPrevious?.sn) return next;
      const partsGone = next.sn < (playlist.partList?.[0]?.fragment.sn ?? 0);
      const parts = playlist.partList?.filter(({ fragment }) => fragment.sn === next.sn) ?? [];
      const cameWhole = parts.length > 0 && !parts.some((part) => part.loaded);
      const loaded = partsGone || (next.sn <= playlist.endSN && (cameWhole || parts.at(-1)?.loaded));
      if (!loaded || next.end - position >= this.config.maxFragLookUpTolerance) return next;
      const hint = this.loadingParts ? playlist.fragmentHint : undefined;
      return playlist.fragments[next.sn + 1 - playlist.startSN] ?? hint ?? next;
    }

    /**
     * The oldest parts can leave the playlist while one is loading. hls.js then takes that part for its whole segment, and stalls.
     * So their segment is loaded whole, if it is complete and has not been begun.
     */
    override getNextPart(parts: Part[], segment: Fragment, position: number): number {
      const chosen = this.#nextPart(parts, segment, position);
      const isComplete = Boolean(segment.url);
      return chosen === 0 && isComplete ? NO_PART : chosen;
    }

    /** After a whole segment, hls.js waits for an independent part. The next segment's first part continues the GOP just as well. */
    #nextPart(parts: Part[], segment: Fragment, position: number): number {
      const chosen = super.getNextPart(parts, segment, position);
      if (chosen >= 0 || segment.sn !== (this.fragPrevious?.sn ?? Number.NaN) + 1) return chosen;
      return parts.findIndex(({ fragment, index, loaded }) => fragment.sn === segment.sn && index === 0 && !loaded);
    }
  };
}

/** A MediaSource cannot gain or lose tracks, so a recording whose tracks change is played in periods, each with its own session. */
import type Hls from "hls.js/light";
import type { Fragment } from "hls.js/light";
import { onTrackChange } from "./hls-feed";
import { bufferedAhead } from "./hls-tuning";

const BOUNDARY_INTERVAL_MS = 100;
/** Browsers stall up to this far before the end of their buffer. */
export const BOUNDARY_MARGIN_S = 0.3;

export class Periods {
  /** The ranks of the segments at which the tracks are known to change. */
  #starts: number[] = [];

  /** `rank` maps a media sequence number to a number that is the same in every session, and in the same order. */
  constructor(private readonly rank: (sequence: number) => number) {}

  #of(segment: Fragment | undefined): number {
    return this.#starts.filter((start) => start <= this.rank(Number(segment?.sn))).length;
  }

  /** The segments of the period at `position`. */
  around(segments: Fragment[], position: number): Fragment[] {
    const period = this.#of(segments.findLast(({ start }) => start <= position));
    return segments.filter((segment) => this.#of(segment) === period);
  }

  /** Keeps a session within one period. Calls `reopen` when a new session is needed, at `position` or else at the current one. */
  confine(hls: Hls, video: HTMLVideoElement, reopen: (position?: number) => void): void {
    const { Events } = hls.constructor as typeof Hls;
    let period: number | undefined;
    let previous = Number.NaN;
    let loading = Number.NaN;
    let timer: ReturnType<typeof setInterval> | undefined;
    onTrackChange(hls, () => {
      // After a seek, the change can be anywhere in between.
      if (loading === previous + 1) this.#starts.push(this.rank(loading));
      reopen();
    });
    hls.on(Events.FRAG_LOADING, (_, { frag }) => {
      if (frag.sn === "initSegment" || frag.sn === loading) return;
      previous = loading;
      loading = frag.sn;
      period ??= this.#of(frag);
      if (this.#of(frag) === period) return;
      hls.stopLoad();
      timer ??= setInterval(() => {
        if (bufferedAhead(video) > BOUNDARY_MARGIN_S) return;
        const sought = video.seeking && Math.abs(frag.start - video.currentTime) > 2 * BOUNDARY_MARGIN_S;
        reopen(sought ? video.currentTime : frag.start + BOUNDARY_MARGIN_S);
      }, BOUNDARY_INTERVAL_MS);
    });
    hls.once(Events.DESTROYING, () => clearInterval(timer));
  }
}

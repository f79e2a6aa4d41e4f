/** Feeds hls.js a stream's timeline from a date on, and maps between dates and media time. Times are in seconds. */
import type Hls from "hls.js/light";
import type { PlaylistLoaderConstructor } from "hls.js/light";
import { pause } from "../../rtc/src/player";
import { Problem } from "../../rtc/src/problem";
import { dateOf, offsetOf, SlidingPlaylist } from "./sliding-playlist";

/** The timeline's playlist is requested in pieces of this length. */
export const PIECE_S = 60;
/** The next piece is requested when less than this is listed ahead of the playhead. */
const AHEAD_MIN_S = 30;
/** Covers short rewinds, and the longest GOP before them. */
const BEHIND_S = 120;
/** A little under a segment's duration. */
const REQUEST_INTERVAL_MIN_MS = 1_800;
/** With less than this ahead, as at a rollover near live, requests are twice as frequent. */
const AHEAD_LOW_S = 5;
/** Browsers round `currentTime`, so a seek to a segment's exact start can end before it, on the other side of a gap. */
const SEEK_MARGIN_S = 0.01;

export class Cursor {
  readonly playlist: SlidingPlaylist;
  #requestAt = 0;

  constructor(
    private readonly playhead: () => number,
    /** Gets the piece that starts at a date. */
    private readonly read: (from: number) => Promise<string>,
  ) {
    this.playlist = new SlidingPlaylist(playhead());
  }

  /** Requests a piece if one is due. After a temporary failure, what is listed plays on. */
  async advance(): Promise<void> {
    const { playlist } = this;
    if (playlist.ended || performance.now() < this.#requestAt || playlist.ahead(this.playhead()) >= AHEAD_MIN_S) return;
    this.#requestAt = performance.now() + REQUEST_INTERVAL_MIN_MS;
    try {
      playlist.append(await this.read(playlist.cursor));
    } catch (problem) {
      const delay = problem instanceof Problem && playlist.segments.length > 0 ? pause(problem, 0) : undefined;
      if (delay === undefined) throw problem;
      this.#requestAt += delay * 1000;
    }
    if (playlist.ahead(this.playhead()) < AHEAD_LOW_S) this.#requestAt -= REQUEST_INTERVAL_MIN_MS / 2;
    playlist.trim(this.playhead(), BEHIND_S);
  }

  /** A playlist loader that makes no request of its own. */
  loader({ DefaultConfig }: typeof Hls, fail: (cause: unknown) => void): PlaylistLoaderConstructor {
    const next = () => this.advance().then(() => String(this.playlist));
    class Loader extends DefaultConfig.loader {
      #cancelled = false;

      override load(...[context, , callbacks]: Parameters<InstanceType<typeof DefaultConfig.loader>["load"]>): void {
        const { stats } = this;
        this.context = context;
        stats.loading.start = performance.now();
        const loaded = (data: string): void => {
          stats.loading.first = stats.loading.end = performance.now();
          if (!this.#cancelled) callbacks.onSuccess({ url: context.url, data }, stats, context, null);
        };
        next().then(loaded, (cause) => this.#cancelled || fail(cause));
      }

      override abort(): void {
        this.#cancelled = true;
      }

      override destroy(): void {
        this.abort();
      }
    }
    return Loader as PlaylistLoaderConstructor;
  }

  /** NaN for a segment that is not listed. */
  dateOfSegment(sequence: number): number {
    return this.playlist.segments[sequence - this.playlist.sequence]?.date ?? Number.NaN;
  }

  /** hls.js corrects each segment's start by its timestamps. Native playback has only the durations. */
  dateAt(time: number, hls: Hls | undefined): number {
    const fragments = hls?.latestLevelDetails?.fragments;
    const fragment = fragments?.findLast(({ start }) => start <= time) ?? fragments?.[0];
    return fragment ? this.dateOfSegment(fragment.sn) + time - fragment.start : dateOf(this.playlist.segments, time);
  }

  timeAt(date: number, hls: Hls | undefined): number {
    const fragments = hls?.latestLevelDetails?.fragments;
    const fragment = fragments?.find(({ sn, duration }) => this.dateOfSegment(sn) + duration > date);
    if (!fragment) return (fragments?.[0]?.start ?? 0) + offsetOf(this.playlist.segments, date);
    return fragment.start + Math.max(SEEK_MARGIN_S, date - this.dateOfSegment(fragment.sn));
  }
}

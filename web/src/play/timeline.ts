/** The viewer's position in a recording, or in a live stream that is being recorded. Times are in seconds. */
import { useEffect, useReducer, useRef } from "preact/hooks";
import { useExtent } from "./extent";
import { bufferedAhead } from "./hls-tuning";
import { isPausedByViewer, setPaused } from "./pause";
import type { Range } from "./recorded";
import type { Playing } from "./use-player";

export const SKIP_S = 10;
/** The newest seconds of a growing recording cannot be played without stalling, so a seek into them goes live. */
export const LIVE_ZONE_S = 4;
const REDRAW_INTERVAL_MS = 250;
const THUMBNAILS_MAX = 128;

export interface Timeline {
  position: number;
  buffered: number;
  /** The ends of the seek bar. `start` is negative where it reaches into earlier recordings. */
  start: number;
  end: number;
  gaps: Range[];
  /** The Unix time of position 0, if positions are clock time. */
  origin: number | undefined;
  /** The Unix time of `position`, if it is known. */
  date: number | undefined;
  /** The live stream is playing. */
  live: boolean;
  seek: (position: number) => void;
  skip: (seconds: number) => void;
  /** Absent where only a finished recording is shown. */
  goLive: (() => void) | undefined;
  thumbnail: (position: number) => string;
}

/** Rounds down to a power-of-two grid, so that viewers share cached thumbnails, also while the recording grows. */
export function thumbnailTime(position: number, end: number, start = 0): number {
  const step = 2 ** Math.max(1, Math.ceil(Math.log2((end - start) / THUMBNAILS_MAX)));
  return Math.max(start, Math.floor(Math.min(position, end - LIVE_ZONE_S) / step) * step);
}

/** `undefined` while there is nothing to seek in. */
export function useTimeline(
  video: HTMLVideoElement | null,
  playing: Playing,
  paused: boolean,
  visible: boolean,
): Timeline | undefined {
  const { replay, standalone, play } = playing.seeking;
  const extent = useExtent(playing, visible);
  const [, redraw] = useReducer<number, void>((count) => count + 1, 0);
  useEffect(() => {
    if (!extent || !visible) return;
    const timer = setInterval(() => redraw(), REDRAW_INTERVAL_MS);
    return () => clearInterval(timer);
  }, [!extent, visible]);
  const { origin, start = 0, end = 0, gaps = [], growing, open } = extent ?? {};

  const pausedAt = useRef<number | undefined>(undefined);
  const goLive = (): void => {
    pausedAt.current = undefined;
    play(undefined);
    if (video) setPaused(video, false);
  };
  const clamp = (target: number): number => (open ? target : Math.max(start, Math.min(target, end)));
  const shift = origin && replay?.origin ? replay.origin - origin : 0;
  const position = (): number => clamp(replay ? replay.position + shift : (pausedAt.current ?? end));
  const seek = (target: number): void => {
    if (growing ? target > Math.max(start, end - LIVE_ZONE_S) : origin && !open && target >= end) goLive();
    else play(clamp(target), origin);
    redraw();
  };
  const skip = (seconds: number): void => {
    const target = position() + (replay || seconds > 0 ? seconds : Math.min(seconds, -SKIP_S));
    // Playback from within a gap starts at its end, so a rewind would never cross it.
    const gap = gaps.find(({ from, to }) => seconds < 0 && from <= target && target < to);
    seek(gap ? gap.from + Math.max(seconds, -SKIP_S) : target);
  };
  // A recorded stream resumes where the viewer paused it, and live after an interruption.
  useEffect(() => {
    const from = pausedAt.current;
    pausedAt.current = paused && video && isPausedByViewer(video) && growing && !replay ? end : undefined;
    if (!paused && growing && !replay && from !== undefined) seek(from);
  }, [paused, replay, growing]);
  const caughtUp = growing && (video?.playbackRate ?? 1) > 1 && end - position() < LIVE_ZONE_S;
  const finished = replay !== undefined && playing.flowing && (caughtUp || (video?.ended && !standalone));
  useEffect(() => {
    if (finished) goLive();
  }, [finished]);

  if (!video || !extent || end <= start) return undefined;
  return {
    position: position(),
    buffered: replay && playing.flowing ? position() + bufferedAhead(video) : start,
    start,
    end,
    gaps,
    origin,
    date: origin ? origin + position() : replay?.date,
    live: !replay && !paused,
    seek,
    skip,
    goLive: growing || !standalone ? goLive : undefined,
    thumbnail: (at) => extent.thumbnail(thumbnailTime(at, end, start)),
  };
}

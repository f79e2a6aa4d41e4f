/** The viewer's position in a recording, or in a live stream that is being recorded. Times are in seconds. */
import { useEffect, useRef, useState } from "preact/hooks";
import { bufferedAhead } from "./hls-tuning";
import { setPaused } from "./pause";
import { recordingAt } from "./urls";
import type { Playing } from "./use-player";

export const SKIP_S = 10;
/** The newest seconds of a growing recording cannot be played without stalling, so a seek into them goes live. */
const LIVE_ZONE_S = 4;
/** While the controls are visible, the length is read this often. In between it follows the clock. */
const LENGTH_INTERVAL_MS = 30_000;
const RETRY_INTERVAL_MS = 3_000;
const REDRAW_INTERVAL_MS = 250;
const THUMBNAILS_MAX = 128;

export interface Timeline {
  position: number;
  buffered: number;
  length: number;
  /** The live stream is playing. */
  live: boolean;
  seek: (position: number) => void;
  skip: (seconds: number) => void;
  /** Absent where only a finished recording is shown. */
  goLive: (() => void) | undefined;
  thumbnail: (position: number) => string;
}

export const playlistLength = (playlist: string): number =>
  [...playlist.matchAll(/^#EXTINF:([\d.]+)/gm)].reduce((sum, [, seconds]) => sum + Number(seconds), 0);

/** Rounds down to a power-of-two grid, so that viewers share cached thumbnails, also while the recording grows. */
export function thumbnailTime(position: number, length: number): number {
  const step = 2 ** Math.max(1, Math.ceil(Math.log2(length / THUMBNAILS_MAX)));
  return Math.max(0, Math.floor(Math.min(position, length - LIVE_ZONE_S) / step) * step);
}

interface Measured {
  id: string;
  token: string | undefined;
  seconds: number;
  complete: boolean;
  at: number;
}

/** Reads the length from the playlist. A recording's age is no substitute: it can begin with earlier segments, and dropouts are cut out. */
function useLength({ seeking, frozen }: Playing, visible: boolean): Measured | undefined {
  const { stream, server, running, replay } = seeking;
  const id = seeking.ready ? (replay?.id ?? running) : undefined;
  const [latest, setLatest] = useState<Measured>();
  const measured = latest?.id === id ? latest : undefined;
  const token = useRef<string | undefined>(undefined);
  const due = useRef(0);
  useEffect(() => {
    due.current = 0;
  }, [id, running, frozen]);
  const wanted = !measured || (visible && !measured.complete);
  useEffect(() => {
    if (id === undefined || !wanted) return;
    const abort = new AbortController();
    let failures = 0;
    const measure = async (): Promise<void> => {
      let wait = LENGTH_INTERVAL_MS;
      try {
        token.current ??= await seeking.token();
        const response = await fetch(recordingAt({ stream, id, server }, "m3u8", token.current), {
          signal: abort.signal,
        });
        if ([401, 403].includes(response.status)) token.current = undefined;
        if (!response.ok) throw new Error(`status ${response.status}`);
        const text = await response.text();
        const complete = text.includes("#EXT-X-ENDLIST");
        setLatest({ id, token: token.current, seconds: playlistLength(text), complete, at: performance.now() });
      } catch {
        // A new recording has no playlist yet. The player reports errors when the viewer plays it.
        wait = Math.min(++failures * RETRY_INTERVAL_MS, LENGTH_INTERVAL_MS);
      }
      if (abort.signal.aborted) return;
      due.current = performance.now() + wait;
      timer = setTimeout(measure, wait);
    };
    let timer = setTimeout(measure, Math.max(0, due.current - performance.now()));
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [id, running, frozen, wanted]);
  return measured;
}

/** `undefined` while there is nothing to seek in. */
export function useTimeline(
  video: HTMLVideoElement | null,
  playing: Playing,
  paused: boolean,
  visible: boolean,
): Timeline | undefined {
  const { stream, server, running, replay, standalone, play } = playing.seeking;
  const measured = useLength(playing, visible);
  const [, redraw] = useState(0);
  useEffect(() => {
    if (!measured || !visible) return;
    const timer = setInterval(() => redraw(performance.now()), REDRAW_INTERVAL_MS);
    return () => clearInterval(timer);
  }, [measured, visible]);
  const growing = measured !== undefined && measured.id === running && !measured.complete;
  const estimate = (measured?.seconds ?? 0) + (growing ? (performance.now() - measured.at) / 1000 : 0);
  const length = Math.max(estimate, replay?.position ?? 0);

  const pausedAt = useRef<number | undefined>(undefined);
  const goLive = (): void => {
    pausedAt.current = undefined;
    play(undefined);
    if (video) setPaused(video, false);
  };
  const position = (): number => Math.max(0, replay?.position ?? pausedAt.current ?? length);
  const seek = (target: number): void => {
    if (growing && target > Math.max(0, length - LIVE_ZONE_S)) goLive();
    else play(Math.max(0, Math.min(target, length)));
    redraw(performance.now());
  };
  // A recorded stream resumes where it was paused.
  useEffect(() => {
    const from = pausedAt.current;
    pausedAt.current = paused && growing && !replay ? length : undefined;
    if (!paused && growing && !replay && from !== undefined) seek(from);
  }, [paused, replay, growing]);
  const caughtUp = growing && (video?.playbackRate ?? 1) > 1 && length - position() < LIVE_ZONE_S;
  const finished = replay !== undefined && playing.flowing && (caughtUp || (video?.ended && !standalone));
  useEffect(() => {
    if (finished) goLive();
  }, [finished]);

  if (!video || !measured || length === 0) return undefined;
  return {
    position: position(),
    buffered: replay && playing.flowing ? position() + bufferedAhead(video) : 0,
    length,
    live: !replay && !paused,
    seek,
    skip: (seconds) => seek(position() + (replay || seconds > 0 ? seconds : Math.min(seconds, -SKIP_S))),
    goLive: growing || !standalone ? goLive : undefined,
    thumbnail: (at) =>
      recordingAt({ stream, id: measured.id, server }, "jpg", measured.token, thumbnailTime(at, length)),
  };
}

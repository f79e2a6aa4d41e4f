/** What the seek bar spans: one recording, the live broadcast, or an hour of the stream's timeline. Times are in seconds. */
import { useEffect, useRef, useState } from "preact/hooks";
import { clipThumbnail } from "./clip-urls";
import { BREAK_MAX_S, gapsIn, getRecorded, type Range, type Recorded, seriesOf } from "./recorded";
import { renewalDelay } from "./remote";
import { recordingAt, timelineAt, timestamp } from "./urls";
import type { Playing, Seeking } from "./use-player";

const HOUR_S = 3600;
/** The default rollover period of an event. */
const LIVE_WINDOW_MAX_S = 12 * HOUR_S;
/** For a rewound viewer whose controls are visible. */
const REFRESH_INTERVAL_MS = 30_000;
const RETRY_INTERVAL_MS = 3_000;

/** Positions count from `origin`, or from the start of a single recording. */
export interface Extent {
  /** A Unix time. */
  origin?: number;
  start: number;
  end: number;
  gaps: Range[];
  /** `end` is the live edge. */
  growing: boolean;
  /** The timeline continues on both sides. */
  open?: boolean;
  thumbnail: (position: number) => string;
}

type Listed = Recorded & { token: string | undefined };

/** Reads the list whenever `key` changes, unless it is `false`. Without a range, it retries until the running recording is listed. */
function useRecorded(seeking: Seeking, key: unknown, range?: Range): Listed | undefined {
  const [listed, setListed] = useState<Listed>();
  const latest = useRef(seeking);
  latest.current = seeking;
  useEffect(() => {
    if (key === false) return;
    let token = renewalDelay(listed?.token, Date.now()) ? listed?.token : undefined;
    let cancelled = false;
    let failures = 0;
    const read = async (): Promise<void> => {
      try {
        token ??= await latest.current.token();
        const recorded = await getRecorded(seeking, token, range);
        if (!cancelled) setListed({ ...recorded, token });
        const { running } = latest.current;
        if (range || !running || seriesOf(recorded, running)) return;
      } catch {
        // The player reports errors when the viewer rewinds.
        token = undefined;
      }
      if (!cancelled) timer = setTimeout(read, Math.min(++failures * RETRY_INTERVAL_MS, REFRESH_INTERVAL_MS));
    };
    let timer = setTimeout(read);
    return () => {
      cancelled = true;
      clearTimeout(timer);
    };
  }, [key]);
  return listed;
}

/** The broadcast or scheduled event that is being recorded. It outlasts rollovers, and for a rewound viewer also its end. */
function useBroadcast({ seeking, frozen }: Playing, visible: boolean): Extent | undefined {
  const { running, replay, ready } = seeking;
  const known = useRef<{ series?: ReturnType<typeof seriesOf>; refreshedAt: number }>({
    refreshedAt: Date.now(),
  }).current;
  if (!running && !replay) known.series = undefined;
  if (replay && visible && Date.now() - known.refreshedAt > REFRESH_INTERVAL_MS) known.refreshedAt = Date.now();
  const wanted = ready && Boolean(running || known.series);
  const listed = useRecorded(seeking, wanted && [!running, frozen, known.refreshedAt].join());
  known.series ??= listed && seriesOf(listed, running, seeking.startsAt ? BREAK_MAX_S : undefined);
  if (!listed || !known.series) return undefined;
  const to = running ? listed.now() : Math.min(listed.now(), listed.spans.at(-1)?.to ?? 0);
  const from = Math.max(known.series.start, to - LIVE_WINDOW_MAX_S);
  // Just after a rollover no span is growing, which is not a gap.
  const gaps = gapsIn(listed.spans, { from, to }).filter((gap) => gap.to < to);
  return { ...byClock(seeking, listed.token, known.series.origin, { from, to }, gaps), growing: Boolean(running) };
}

function byClock(seeking: Seeking, token: string | undefined, origin: number, range: Range, gaps: Range[]): Extent {
  return {
    origin,
    start: range.from - origin,
    end: range.to - origin,
    gaps: gaps.map(({ from, to }) => ({ from: from - origin, to: to - origin })),
    growing: false,
    thumbnail: (position) => timelineAt(seeking, "jpg", token, { at: timestamp(origin + position) }),
  };
}

export function useExtent(playing: Playing, visible: boolean): Extent | undefined {
  const { seeking } = playing;
  const { replay, running } = seeking;
  const broadcast = useBroadcast(playing, visible);
  const date = (replay?.origin ?? 0) + (replay?.position ?? 0);
  // With a margin, because the first frame can lie slightly before the listed start.
  const isEarlier = !broadcast?.origin || date < broadcast.origin + broadcast.start - 1;
  const origin = isEarlier ? replay?.origin : undefined;
  const from = Math.floor(date / HOUR_S) * HOUR_S;
  const hour = { from, to: from + HOUR_S };
  const listed = useRecorded(seeking, origin !== undefined && from, hour);
  if (origin)
    return { ...byClock(seeking, replay?.token, origin, hour, listed ? gapsIn(listed.spans, hour) : []), open: true };
  if (!replay || replay.byClock) return broadcast;
  const { id, length, token, clip } = replay;
  if (!id || !length) return undefined;
  const thumbnail = (position: number) =>
    clip ? clipThumbnail(clip(), position) : recordingAt({ ...seeking, id }, "jpg", token, position);
  return { start: 0, end: length, gaps: [], growing: id === running, thumbnail: replay.thumbnail ?? thumbnail };
}

/** Loads the recorded spans of a stream's timeline, and finds the gaps between them. Times are Unix seconds. */
import { networkProblem, problemOf } from "../../rtc/src/problem";
import type { Timeline } from "../api/schema";
import { API_BASE, onServer } from "../config";
import { timestamp, withToken } from "./urls";

const REQUEST_TIMEOUT_MS = 15_000;
/** Spans that are closer than this are continuous, as at a rollover. */
const GAP_MIN_S = 1;
/** After a longer break, a new event begins. It is the server's limit. */
export const BREAK_MAX_S = 1_800;

export interface Range {
  from: number;
  to: number;
}

export interface Recorded {
  /** A growing span has no end. */
  spans: (Range & { recording: string })[];
  /** The server's clock, because the viewer's may be wrong. */
  now: () => number;
}

export const unixTime = (date: string): number => Date.parse(date) / 1000;

export const rangeQuery = ({ from, to }: Range): { from: string; to: string } => ({
  from: timestamp(from),
  to: timestamp(to),
});

/** Throws a `Problem`. */
export async function getText(url: string): Promise<string> {
  const failed = () => Promise.reject(networkProblem());
  const response = await fetch(url, { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) }).catch(failed);
  if (!response.ok) throw await problemOf(response);
  return response.text().catch(failed);
}

export function recordedOf({ spans, now }: Pick<Timeline, "spans" | "now">): Recorded {
  const skew = Date.parse(now) - Date.now();
  return {
    spans: spans.map(({ recording, from, to, growing }) => ({
      recording,
      from: unixTime(from),
      to: growing ? Number.POSITIVE_INFINITY : unixTime(to),
    })),
    now: () => (Date.now() + skew) / 1000,
  };
}

/** Without a range, the last 24 hours. */
export async function getRecorded(
  { stream, server }: { stream: string; server?: string | undefined },
  token: string | undefined,
  range?: Range,
): Promise<Recorded> {
  const query = range ? `?${new URLSearchParams(rangeQuery(range))}` : "";
  const url = onServer(`${API_BASE}/v1/streams/${stream}/timeline${query}`, server);
  return recordedOf(JSON.parse(await getText(withToken(url, token))));
}

/** The parts of `range` that no span covers. */
export function gapsIn(spans: readonly Range[], range: Range): Range[] {
  const gaps: Range[] = [];
  let covered = range.from;
  for (const { from, to } of [...spans, { from: range.to, to: range.to }]) {
    const end = Math.min(from, range.to);
    if (end - covered > GAP_MIN_S) gaps.push({ from: covered, to: end });
    covered = Math.max(covered, to);
  }
  return gaps;
}

/**
 * The start of `recording` (`origin`), and of the run of recordings that leads up to it with breaks of at most
 * `gapMax` (`start`). `undefined` until it has media.
 */
export function seriesOf(
  { spans }: Recorded,
  recording: string | undefined,
  gapMax = GAP_MIN_S,
): { origin: number; start: number } | undefined {
  const index = spans.findIndex((span) => span.recording === recording);
  let first = spans[index];
  if (!first) return undefined;
  const origin = first.from;
  for (const span of spans.slice(0, index).reverse()) {
    if (span.recording !== first.recording && first.from - span.to > gapMax) break;
    first = span;
  }
  return { origin, start: first.from };
}

/** Maps between positions in a recording and Unix times, in seconds. They drift apart at each dropout. */
import type { Range } from "../../play/recorded";

export interface DatedSegment {
  position: number;
  date: number;
  duration: number;
}

const DATE_TAG = "#EXT-X-PROGRAM-DATE-TIME:";
const DURATION_TAG = "#EXTINF:";

/** Reads a media playlist. `start` is the date of segments before its first date. */
export function datedSegments(playlist: string, start: number): DatedSegment[] {
  const segments: DatedSegment[] = [];
  let position = 0;
  let date = start;
  for (const line of playlist.split(/\r?\n/)) {
    if (line.startsWith(DATE_TAG)) date = Date.parse(line.slice(DATE_TAG.length)) / 1000;
    if (!line.startsWith(DURATION_TAG)) continue;
    const duration = Number.parseFloat(line.slice(DURATION_TAG.length));
    segments.push({ position, date, duration });
    position += duration;
    date += duration;
  }
  return segments;
}

/**
 * Converts a range of positions to Unix times. The end is clamped to the recording's, so that a clip never reaches
 * into the next one. `undefined` if the range starts after the recording's end.
 */
export function datesOf(segments: DatedSegment[], { from, to }: Range): Range | undefined {
  const first = segments.find(({ position, duration }) => from < position + duration);
  const last = segments.findLast(({ position }) => position < to);
  if (!first || !last) return undefined;
  return { from: first.date + from - first.position, to: last.date + Math.min(to - last.position, last.duration) };
}

export function positionAt(segments: DatedSegment[], time: number): number {
  const segment = segments.findLast(({ date }) => date <= time);
  return segment ? segment.position + Math.min(time - segment.date, segment.duration) : 0;
}

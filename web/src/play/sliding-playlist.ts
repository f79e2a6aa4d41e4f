/** Joins short pieces of a timeline into one live playlist around the playhead, so that its size is independent of the history. Times are in seconds. */

export interface Segment {
  uri: string;
  /** Its EXT-X-MAP line. */
  map: string | undefined;
  /** Unix time. */
  date: number;
  duration: number;
  discontinuity: boolean;
}

/** Sets how often hls.js reloads. */
const TARGET_DURATION_S = 1;

/** Segments of version 0.1 have no dates, and count from `from`. */
export function parseSegments(playlist: string, from: number): Segment[] {
  const segments: Segment[] = [];
  let next: Segment = { uri: "", map: undefined, date: from, duration: 0, discontinuity: false };
  for (const line of playlist.split("\n")) {
    const value = line.slice(line.indexOf(":") + 1);
    if (line.startsWith("#EXT-X-MAP:")) next.map = line;
    else if (line.startsWith("#EXT-X-PROGRAM-DATE-TIME:")) next.date = Date.parse(value) / 1000;
    else if (line.startsWith("#EXTINF:")) next.duration = Number.parseFloat(value);
    else if (line === "#EXT-X-DISCONTINUITY") next.discontinuity = true;
    else if (/^[^#]/.test(line)) {
      segments.push({ ...next, uri: line });
      next = { ...next, date: next.date + next.duration, discontinuity: false };
    }
  }
  return segments;
}

/** The media time of a date, from the start of `segments`. A date in a gap maps to the gap's end. */
export const offsetOf = (segments: readonly Segment[], date: number): number =>
  segments.reduce((sum, each) => sum + Math.max(0, Math.min(each.duration, date - each.date)), 0);

/** The inverse of {@link offsetOf}. It extrapolates after the last segment. */
export function dateOf(segments: readonly Segment[], offset: number): number {
  let rest = offset;
  for (const segment of segments) {
    if (rest < segment.duration || segment === segments.at(-1)) return segment.date + rest;
    rest -= segment.duration;
  }
  return Number.NaN;
}

/** The query is a credential, which can change. */
const pathOf = ({ uri }: Segment): string => uri.replace(/\?.*/, "");

export class SlidingPlaylist {
  readonly segments: Segment[] = [];
  /** The media sequence number of the first segment. */
  sequence = 0;
  /** Nothing follows, and nothing is being recorded. */
  ended = false;
  #discontinuities = 0;

  constructor(private readonly start: number) {}

  /** Where the next piece starts: within the last segment, so that it shows whether a discontinuity follows. */
  get cursor(): number {
    const last = this.segments.at(-1);
    return last ? last.date + last.duration / 2 : this.start;
  }

  /** The date at which the listed media ends. */
  get end(): number {
    return this.cursor + (this.segments.at(-1)?.duration ?? 0) / 2;
  }

  /** The media that is listed after a date. */
  ahead(date: number): number {
    return offsetOf(this.segments, Number.POSITIVE_INFINITY) - offsetOf(this.segments, date);
  }

  contains(date: number): boolean {
    return date >= (this.segments[0]?.date ?? Number.NaN) && this.ahead(date) > 0;
  }

  /** Adds the piece that starts at {@link cursor}. */
  append(playlist: string): void {
    const last = this.segments.at(-1);
    const piece = parseSegments(playlist, this.cursor);
    const overlap = piece.findIndex((segment) => last && pathOf(segment) === pathOf(last));
    const added = piece.filter(({ date }, index) => (overlap < 0 ? !last || date > last.date : index > overlap));
    // Without an overlap, retention has removed what was being played.
    if (added[0] && overlap < 0) added[0].discontinuity = last !== undefined;
    this.segments.push(...added);
    this.ended = playlist.includes("#EXT-X-ENDLIST");
  }

  /** Drops all but `kept` seconds of the media before a date. */
  trim(date: number, kept: number): void {
    while (offsetOf(this.segments.slice(1), date) > kept) {
      if (this.segments.shift()?.discontinuity) this.#discontinuities++;
      this.sequence++;
    }
  }

  /** It has no dates, because hls.js would turn their gaps into gaps of the media. */
  toString(): string {
    const lines = this.segments.flatMap(({ uri, map, duration, discontinuity }, index) => [
      discontinuity && "#EXT-X-DISCONTINUITY",
      map !== this.segments[index - 1]?.map && map,
      `#EXTINF:${duration},\n${uri}`,
    ]);
    const head = [
      "#EXTM3U\n#EXT-X-VERSION:6",
      `#EXT-X-TARGETDURATION:${TARGET_DURATION_S}`,
      `#EXT-X-MEDIA-SEQUENCE:${this.sequence}`,
      `#EXT-X-DISCONTINUITY-SEQUENCE:${this.#discontinuities}`,
    ];
    return `${[...head, ...lines, this.ended && "#EXT-X-ENDLIST"].filter(Boolean).join("\n")}\n`;
  }
}

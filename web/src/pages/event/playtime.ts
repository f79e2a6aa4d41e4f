/** Turns samples of a player's position into periods of playback. Pure; times are milliseconds of one clock. */
import type { PlayedSpan } from "../../api/schema";

/** control-api's limits. */
const SPANS_MAX = 20;
const AGE_MS_MAX = 3_600_000;
/** The position may lag the clock by this much between two samples without counting as a stall. */
const TOLERANCE_MS = 400;

export interface Sample {
  at: number;
  /** In seconds. `undefined` while paused, seeking or without media. */
  position: number | undefined;
  rate: number;
  replay: boolean;
}

export class Playtime {
  #periods: { start: number; end: number; replay: boolean }[] = [];
  #previous: Sample | undefined;
  #confirmedAt = Number.NEGATIVE_INFINITY;

  add(sample: Sample): void {
    const previous = this.#previous;
    this.#previous = sample;
    const { at, position, rate, replay } = sample;
    if (previous?.position === undefined || position === undefined || position <= previous.position) return;
    // Counts the lesser of elapsed time and progress, so that a seek forward, a stall or system sleep adds nothing.
    const end = Math.min(at, previous.at + (1000 * (position - previous.position)) / rate + TOLERANCE_MS);
    const last = this.#periods.at(-1);
    if (last?.replay === replay && previous.at - last.end <= TOLERANCE_MS) last.end = end;
    else this.#periods.push({ start: previous.at, end, replay });
  }

  /** The oldest periods that are not confirmed. A growing one is repeated from its start, so that a slow request leaves no gap. */
  report(now: number): { spans: PlayedSpan[]; confirm: () => void } {
    const oldest = now - AGE_MS_MAX;
    this.#periods = this.#periods.filter(({ end }) => end >= this.#confirmedAt && end > oldest);
    const due = this.#periods.filter(({ end }) => end > this.#confirmedAt).slice(0, SPANS_MAX);
    const until = due.at(-1)?.end ?? this.#confirmedAt;
    const spans = due.map(({ start, end, replay }) => {
      const from = Math.max(start, oldest);
      return { age_ms: Math.round(now - from), duration_ms: Math.round(end - from), replay };
    });
    const confirm = (): void => {
      this.#confirmedAt = Math.max(this.#confirmedAt, until);
    };
    return { spans, confirm };
  }
}

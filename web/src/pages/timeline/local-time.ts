/** Calendar arithmetic in the viewer's time zone, where a day can have 23 or 25 hours. Times are Unix seconds. */
import type { Range } from "../../play/recorded";

export const MINUTE = 60;
export const HOUR = 3600;
export const DAY = 86_400;
/** Every zone's offset is a multiple of this. */
const OFFSET_STEP = 15 * MINUTE;

/** Shifts a time by the viewer's UTC offset, so that its UTC fields read as the local time. */
const wallClock = (time: number): number => time - new Date(time * 1000).getTimezoneOffset() * MINUTE;

/** The value of a `datetime-local` input. */
export const fieldValue = (time: number): string => new Date(wallClock(time) * 1000).toISOString().slice(0, 19);

/** The times that such a value stands for: none in the hour that clocks skip, and two in the one that they repeat. */
export function timesOf(value: string): number[] {
  const wall = Date.parse(`${value}Z`) / 1000;
  const candidates = [wall - DAY, wall + DAY].map((near) => wall - (wallClock(near) - near));
  return [...new Set(candidates)].filter((time) => wallClock(time) === wall);
}

export interface Tick {
  time: number;
  startsDay: boolean;
  /** Two of three ticks, which have no label on a narrow screen. */
  isMinor: boolean;
}

/** The times at which the viewer's clock shows a multiple of `step`, or jumps over midnight. */
export function ticksIn({ from, to }: Range, step: number): Tick[] {
  const grid = Math.min(step, OFFSET_STEP);
  const ticks: Tick[] = [];
  for (let time = Math.ceil(from / grid) * grid; time < to; time += grid) {
    const day = Math.floor(wallClock(time) / DAY);
    const startsDay = day > Math.floor(wallClock(time - grid) / DAY);
    const shown = startsDay ? day * DAY : wallClock(time);
    if (shown % step === 0) ticks.push({ time, startsDay, isMinor: shown % (3 * step) !== 0 });
  }
  return ticks;
}

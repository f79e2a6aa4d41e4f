/** Formats times, durations and quantities. */
import { common } from "../text/common";
import { locale, number } from "../text/language";

const MINUTE = 60;
const HOUR = 3600;
const DAY = 86_400;
const WEEK = 7 * DAY;

/** `1 h 05 min`, `12 min`, `42 s`. */
export function span(seconds: number): string {
  const whole = Math.max(0, Math.floor(seconds));
  const { time } = common;
  if (whole < MINUTE) return time.seconds(whole);
  if (whole < HOUR) return time.minutes(Math.floor(whole / MINUTE));
  if (whole < DAY)
    return time.hours(Math.floor(whole / HOUR), String(Math.floor((whole % HOUR) / MINUTE)).padStart(2, "0"));
  return time.days(Math.floor(whole / DAY), Math.floor((whole % DAY) / HOUR));
}

/** A playback position: `1:02:05`, `4:07`. */
export function position(seconds: number): string {
  const parts = [Math.floor(seconds / HOUR), Math.floor((seconds % HOUR) / MINUTE), Math.floor(seconds % MINUTE)];
  const shown = seconds < HOUR ? parts.slice(1) : parts;
  return shown.map((part, at) => (at === 0 ? String(part) : String(part).padStart(2, "0"))).join(":");
}

/** A duration in its largest whole unit: `15 minutes`, `1 week`. */
export function period(seconds: number): string {
  const units = { week: WEEK, day: DAY, hour: HOUR, minute: MINUTE, second: 1 };
  const [unit, length] = Object.entries(units).find(([, length]) => seconds % length === 0) as [string, number];
  return new Intl.NumberFormat(locale(), { style: "unit", unit, unitDisplay: "long" }).format(seconds / length);
}

/** The seconds between two times. `to` defaults to now. */
export function between(from: string, to: string | null | undefined, now = Date.now()): number {
  return (((to ? Date.parse(to) : now) || now) - Date.parse(from)) / 1000;
}

/** `3 min ago`. */
export function ago(at: string | number, now = Date.now()): string {
  const seconds = (now - (typeof at === "number" ? at : Date.parse(at))) / 1000;
  return seconds < 5 ? common.time.justNow : common.time.ago(span(seconds));
}

/** A date and time in the reader's locale and time zone. */
export function day(at: string): string {
  return new Intl.DateTimeFormat(locale(), { dateStyle: "medium", timeStyle: "short" }).format(new Date(at));
}

/** A time range. The date appears once if both ends share it. */
export function during(from: string, to: string): string {
  const format = new Intl.DateTimeFormat(locale(), { dateStyle: "medium", timeStyle: "short" });
  return format.formatRange(new Date(from), new Date(to));
}

/** A date and time with seconds. */
export function moment(at: string): string {
  return new Intl.DateTimeFormat(locale(), { dateStyle: "medium", timeStyle: "medium" }).format(new Date(at));
}

export function hour(at: number): string {
  return new Intl.DateTimeFormat(locale(), { timeStyle: "short" }).format(at);
}

export function clock(at: number): string {
  return new Intl.DateTimeFormat(locale(), { timeStyle: "medium" }).format(at);
}

/** `850 kbit/s`, `2.4 Mbit/s`. */
export function bitrate(kbps: number): string {
  return kbps < 1000 ? `${number(kbps)} kbit/s` : `${number(kbps / 1000, kbps < 10_000 ? 1 : 0)} Mbit/s`;
}

/** `240 ms`, `4.2 s`. */
export function delay(ms: number): string {
  return ms < 1000 ? `${number(ms)} ms` : `${number(ms / 1000, 1)} s`;
}

/** A share, 0 to 1, as `12%`. */
export function percent(share: number, digits = 0): string {
  return new Intl.NumberFormat(locale(), { style: "percent", maximumFractionDigits: digits }).format(share);
}

/** The value of a `datetime-local` input, in the reader's time zone. */
export function local(at: number): string {
  return new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** `850 MB`, `2.4 GB`. */
export function size(bytes: number): string {
  return bytes < 1e9 ? `${number(bytes / 1e6)} MB` : `${number(bytes / 1e9, 1)} GB`;
}

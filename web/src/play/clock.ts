import { locale } from "../text/language";

const HOUR_MS = 3_600_000;

/** A Unix time in the viewer's zone. It has the date unless that is today, and the zone around a change of daylight saving time. */
export function clockTime(seconds: number): string {
  const date = new Date(seconds * 1000);
  const [before, after] = [-HOUR_MS, HOUR_MS].map((ms) => new Date(date.getTime() + ms).getTimezoneOffset());
  return date.toLocaleTimeString(locale(), {
    ...(date.toDateString() !== new Date().toDateString() && { month: "short", day: "numeric" }),
    ...(before !== after && { timeZoneName: "short" }),
  });
}

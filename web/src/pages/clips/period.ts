import { locale } from "../../text/language";

/** A time range with seconds, in the reader's time zone. */
export function exactPeriod(from: string, to: string): string {
  const format = new Intl.DateTimeFormat(locale(), { dateStyle: "medium", timeStyle: "long" });
  return format.formatRange(new Date(from), new Date(to));
}

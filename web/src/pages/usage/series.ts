/** Turns rows of the usage ledger into one amount for each day. */
import type { Usage, UsageKind } from "../../api/schema";

const WATCHED: UsageKind[] = ["webrtc", "hls", "http_flv", "rtmp", "srt", "replay"];

export interface Measure {
  name: "sent" | "watched" | "live" | "stored" | "transcoding";
  unit: "bytes" | "seconds";
  kinds: UsageKind[];
}

export const MEASURES: Measure[] = [
  { name: "sent", unit: "bytes", kinds: [...WATCHED, "download", "restream"] },
  { name: "watched", unit: "seconds", kinds: WATCHED },
  { name: "live", unit: "seconds", kinds: ["live"] },
  { name: "stored", unit: "bytes", kinds: ["stored"] },
  { name: "transcoding", unit: "seconds", kinds: ["transcoding"] },
];

/** The UTC dates (`YYYY-MM-DD`) of the month that is `monthsAgo` before the current one. */
export function daysOf(monthsAgo: number, now = new Date()): string[] {
  const date = (month: number, day: number) => new Date(Date.UTC(now.getUTCFullYear(), month, day));
  const month = now.getUTCMonth() - monthsAgo;
  return Array.from({ length: date(month + 1, 0).getUTCDate() }, (_, index) =>
    date(month, index + 1)
      .toISOString()
      .slice(0, 10),
  );
}

/** The sums of a measure by one column. Those of zero are left out. */
export function sums(
  rows: readonly Usage[],
  { unit, kinds }: Measure,
  by: "day" | "kind" | "region",
): Map<string, number> {
  const found = new Map<string, number>();
  for (const row of rows) {
    const key = row[by];
    if (key && row[unit] > 0 && kinds.includes(row.kind)) found.set(key, (found.get(key) ?? 0) + row[unit]);
  }
  return found;
}

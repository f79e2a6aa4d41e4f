import type { Wanted } from "./use-player";

/** Reads `?audio=` and `?t=` of the page's URL. `t` is in seconds for a recording, and a date and time for a stream. */
export function linked(recording?: string): Pick<Wanted, "start" | "audio"> {
  const query = new URLSearchParams(location.search);
  // An unescaped plus sign arrives as a space.
  const time = query.get("t")?.replace(" ", "+") ?? "";
  const origin = time.includes("T") && Date.parse(time) / 1000;
  const byClock = origin ? { byClock: true, origin, position: 0 } : undefined;
  return { audio: query.get("audio"), start: recording ? { id: recording, position: Number(time) || 0 } : byClock };
}

/** The element's events. The inner video's own would also report each change of session or protocol as a pause. */
import type { PlayerElementError, PlayerElementState } from "../../rtc/src/element";

/** Events of the inner video that are passed on unchanged. */
export const FORWARDED = [
  "loadedmetadata",
  "loadeddata",
  "canplay",
  "timeupdate",
  "resize",
  "seeking",
  "seeked",
  "ratechange",
  "enterpictureinpicture",
  "leavepictureinpicture",
] as const;

export interface Snapshot {
  state: PlayerElementState;
  protocol: string | null;
  error: PlayerElementError | null;
  paused: boolean;
  ended: boolean;
  /** The video has run out of data. */
  buffering: boolean;
  duration: number;
  muted: boolean;
  volume: number;
}

export const IDLE: Omit<Snapshot, "muted" | "volume"> = {
  state: "idle",
  protocol: null,
  error: null,
  paused: true,
  ended: false,
  buffering: false,
  duration: Number.NaN,
};

export const isAdvancing = ({ state, buffering }: Snapshot): boolean => state === "playing" && !buffering;
const isWaiting = (now: Snapshot): boolean => !now.paused && !now.ended && !now.error && !isAdvancing(now);

/** In the order in which `<video>` fires them. */
export function eventsBetween(before: Snapshot, now: Snapshot): string[] {
  const due = {
    durationchange: !Object.is(before.duration, now.duration),
    volumechange: before.muted !== now.muted || before.volume !== now.volume,
    play: before.paused && !now.paused,
    waiting: !isWaiting(before) && isWaiting(now),
    playing: !isAdvancing(before) && isAdvancing(now),
    pause: !before.paused && now.paused,
    ended: !before.ended && now.ended,
    error: now.error !== null && before.error?.message !== now.error.message,
    statechange: before.state !== now.state || before.protocol !== now.protocol,
  };
  return Object.entries(due).flatMap(([event, isDue]) => (isDue ? [event] : []));
}

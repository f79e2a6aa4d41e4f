/**
 * Lets an embedding page control the player: commands, state and token renewal. The iframe's `postMessage` interface
 * (`frame-messages.ts`) uses all three, and `<keystone-player>` the last two.
 */
import { isPaused, setPaused } from "./pause";
import type { Phase } from "./status";
import type { Playing } from "./use-player";

/** The longest token that is accepted, in characters. */
const TOKEN_LENGTH_MAX = 8_192;
/** A token is renewed this long before it expires, or halfway if it is shorter-lived. */
const RENEWAL_MARGIN_MS = 60_000;
const RENEWAL_INTERVAL_MIN_MS = 2_000;
/** Timers overflow beyond this. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/** How many refusals in a row make the player ask for a new token. Without a limit, bad tokens would cause a loop. */
export const TOKEN_REQUESTS_MAX = 3;

export interface Target {
  /** Absent until playback has been started. */
  video: HTMLVideoElement | null;
  playing: Playing;
  start(): void;
  setMuted(muted: boolean): void;
  setToken(token: string): void;
}

export interface RemoteState {
  state: Exclude<Phase, "starting"> | "idle" | "playing" | "paused" | "error";
  error: string | null;
  protocol: Playing["way"];
  /** Seconds into the recording, or `null` while live. */
  time: number | null;
  muted: boolean;
  volume: number;
  width: number;
  height: number;
}

export type CommandError = "unknown-command" | "invalid-value" | "not-started" | "not-seekable";

const isBetween = (value: unknown, min: number, max: number): value is number =>
  typeof value === "number" && value >= min && value <= max;

export const isToken = (value: unknown): value is string =>
  typeof value === "string" && value.length <= TOKEN_LENGTH_MAX && /^[\w.~-]+$/.test(value);

/** Runs a command, or returns why it was not run. `value` is unchecked input. */
export function execute(target: Target, command: string, value: unknown): CommandError | undefined {
  const { video } = target;
  const { seeking } = target.playing;
  switch (command) {
    case "play":
      return void (video ? setPaused(video, false) : target.start());
    case "pause":
      return void (video && setPaused(video, true));
    case "muted":
      return typeof value === "boolean" ? void target.setMuted(value) : "invalid-value";
    case "volume":
      if (!isBetween(value, 0, 1)) return "invalid-value";
      if (!video) return "not-started";
      video.volume = value;
      return undefined;
    case "seek":
      if (!isBetween(value, 0, Number.MAX_SAFE_INTEGER)) return "invalid-value";
      if (!video) return "not-started";
      return seeking.replay || seeking.running || seeking.standalone ? void seeking.play(value) : "not-seekable";
    case "live":
      return void seeking.play(undefined);
    case "token":
      return isToken(value) ? void target.setToken(value) : "invalid-value";
    default:
      return "unknown-command";
  }
}

/** Holds no token, URL or message of the server. */
export function stateOf({ video, playing }: Pick<Target, "video" | "playing">, startsMuted: boolean): RemoteState {
  const { state, flowing, frozen, phase, way, seeking } = playing;
  const error = state.state === "refused" ? state.problem.code : state.state === "blocked" ? "media-blocked" : null;
  const waiting = phase === "starting" ? "loading" : phase;
  const started = video && (isPaused(video) ? "paused" : flowing && !frozen ? "playing" : waiting);
  return {
    state: error ? "error" : (started ?? "idle"),
    error,
    protocol: way,
    time: seeking.replay?.position ?? null,
    muted: video?.muted ?? startsMuted,
    volume: video?.volume ?? 1,
    width: video?.videoWidth ?? 0,
    height: video?.videoHeight ?? 0,
  };
}

/** Whether another token could help. */
export const needsToken = ({ state }: Playing): boolean =>
  state.state === "refused" && [401, 403].includes(state.problem.status) && state.problem.code !== "site-not-allowed";

/** Milliseconds until a JWT should be renewed. `undefined` if it names no expiry or seems expired: then it is renewed when the server rejects it. */
export function renewalDelay(token: string | undefined, now: number): number | undefined {
  try {
    const { exp } = JSON.parse(atob((token?.split(".")[1] ?? "").replaceAll("-", "+").replaceAll("_", "/")));
    const left = exp * 1000 - now;
    if (!(left > 0)) return undefined;
    return Math.min(TIMER_MAX_MS, Math.max(left - RENEWAL_MARGIN_MS, left / 2, RENEWAL_INTERVAL_MIN_MS));
  } catch {
    return undefined;
  }
}

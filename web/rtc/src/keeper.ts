/**
 * Keeps a stream published: when the edge or the network fails, it publishes again, wherever the cluster then puts it.
 * A reconnect never takes over: if somebody else has started to publish the stream meanwhile, they keep it.
 */
import { whenDraining } from "./handover.js";
import { type Link, whenGone } from "./link.js";
import { pause } from "./player.js";
import { Problem } from "./problem.js";

/** A connection that is `disconnected` for this long is given up. Until then, it may recover by itself. */
const BROKEN_MS = 1_500;
/** A session that has not connected by then is blocked by the network. */
const CONNECT_TIMEOUT_MS = 7_000;
/** Tries in a row after a loss. They span well over the time that a lost node takes to be noticed and replaced. */
const TRIES_MAX = 10;
/** For this long after a loss, an unreachable server is retried without backoff, so that the broadcast resumes as soon as the network does. */
const FAST_RETRY_PERIOD_MS = 30_000;
const FAST_RETRY_INTERVAL_S = 1;
/** A longer gap between timers means that the tab or device slept. Hidden pages may get only one timer a minute. */
const ASLEEP_MS = 90_000;
/** A connection that broke during the sleep is noticed within this time after waking. */
const WAKING_MS = 60_000;
const PULSE_MS = 5_000;

/** What the keeper needs of a session. {@link import("./whip.js").Sending} implements it. */
export interface Kept {
  pc: Link & Pick<RTCPeerConnection, "connectionState" | "addEventListener">;
  url?: string | undefined;
  stop(): Promise<void>;
}

export type PublisherState =
  | { state: "starting" }
  | { state: "live" }
  /** The connection was lost. The next attempt is in `seconds`. */
  | { state: "reconnecting"; problem: Problem; seconds: number }
  /** It is over, and not because of `stop()`. What the token function threw is passed on as it is. */
  | { state: "failed"; problem: unknown };

export interface Keeper {
  stop(): void;
}

/** Whether this device slept until just now. */
class Sleep {
  #seen = Date.now();
  #woke = Number.NEGATIVE_INFINITY;
  #pulse = setInterval(() => this.justEnded(), PULSE_MS);

  justEnded(): boolean {
    const now = Date.now();
    if (now - this.#seen > ASLEEP_MS) this.#woke = now;
    this.#seen = now;
    return now - this.#woke < WAKING_MS;
  }

  stop(): void {
    clearInterval(this.#pulse);
  }
}

/**
 * `publish` is called once at first, and again after every loss with the session that was lost, which the new one replaces. `onState` also gets the
 * session while it is live.
 */
export function keep<P extends Kept>(
  publish: (lost?: P) => Promise<P>,
  onState: (now: PublisherState, session?: P) => void,
): Keeper {
  let stopped = false;
  let present: P | undefined;
  /** The lost session. It is deleted only after it has been replaced, because a DELETE would end the broadcast. */
  let former: P | undefined;
  let unwatch: (() => void) | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  /** It was live once, so that a loss is worth a new try. */
  let proven = false;
  let tries = 0;
  let lostAt = 0;
  const sleep = new Sleep();

  const drop = (): void => {
    unwatch?.();
    void present?.stop();
    void former?.stop();
    present = former = undefined;
  };
  const end = (problem: unknown): void => {
    stopped = true;
    sleep.stop();
    drop();
    onState({ state: "failed", problem });
  };
  const again = (problem: Problem, seconds: number): void => {
    onState({ state: "reconnecting", problem, seconds });
    timer = setTimeout(() => void start(), seconds * 1000);
  };
  const lost = (from: P): void => {
    if (stopped || present !== from) return;
    unwatch?.();
    present = undefined;
    former = from;
    lostAt = Date.now();
    const problem = new Problem(0, "media-lost", proven ? "the connection was lost" : "the network blocks WebRTC");
    if (proven && tries < TRIES_MAX) again(problem, Math.min(4, tries++));
    else end(problem);
  };
  const adopt = (session: P): void => {
    present = session;
    former = undefined;
    const stops = [whenGone(session.pc, () => lost(session)), whenDraining(session.url, () => move(session))];
    unwatch = () => {
      for (const stop of stops) stop();
    };
  };
  const replaceFormer = async (): Promise<void> => {
    const opened = await publish(former);
    if (stopped) return void opened.stop();
    void former?.stop();
    adopt(opened);
    observe(opened);
  };
  /** The server closes `previous` as soon as it accepts the replacement, which is no loss. If it refuses, `previous` continues. */
  const move = async (previous: P): Promise<void> => {
    unwatch?.();
    present = undefined;
    former = previous;
    await replaceFormer().catch(() => {
      if (stopped) return;
      adopt(previous);
      if (previous.pc.connectionState !== "connected") lost(previous);
    });
  };
  const start = async (): Promise<void> => {
    // Whoever wakes a device up does not expect to be on air.
    if (proven && sleep.justEnded()) return end(new Problem(0, "slept", "this device was asleep"));
    if (!proven) onState({ state: "starting" });
    try {
      await replaceFormer();
    } catch (refused) {
      if (stopped) return;
      if (refused instanceof Problem && refused.code === "network" && Date.now() - lostAt < FAST_RETRY_PERIOD_MS)
        return again(refused, FAST_RETRY_INTERVAL_S);
      const seconds = refused instanceof Problem ? pause(refused, tries) : undefined;
      if (!proven || seconds === undefined || ++tries >= TRIES_MAX) return end(refused);
      again(refused as Problem, seconds);
    }
  };
  const observe = (opened: P): void => {
    let broken: ReturnType<typeof setTimeout> | undefined;
    const unconnected = setTimeout(() => lost(opened), CONNECT_TIMEOUT_MS);
    const look = (): void => {
      clearTimeout(broken);
      if (stopped || present !== opened) return;
      const state = opened.pc.connectionState;
      if (state === "connected") {
        clearTimeout(unconnected);
        proven = true;
        tries = 0;
        onState({ state: "live" }, opened);
      }
      if (state === "disconnected") broken = setTimeout(() => lost(opened), BROKEN_MS);
      if (state === "failed" || state === "closed") lost(opened);
    };
    opened.pc.addEventListener("connectionstatechange", look);
    look();
  };
  void start();
  return {
    stop() {
      stopped = true;
      sleep.stop();
      clearTimeout(timer);
      drop();
    },
  };
}

/** Decides how often a player polls its stream's status. Every request is multiplied by the size of the audience. */
import { useEffect, useRef } from "preact/hooks";
import type { StreamStatus } from "./status";

/** control-api estimates the waiting audience from this. */
const WAITING_INTERVAL_MS = 5_000;
/** A player learns of an end or a revocation from its session, so this only updates details such as the viewer count. */
const LIVE_INTERVAL_MS = 15_000;
/** While the status is about to change it is polled at intervals that grow by this step, up to the maximum. */
const POLL_STEP_MS = 400;
const POLL_INTERVAL_MAX_MS = 2_000;
const POLLS_MAX = 20;
/** A stalled session resumes by itself, so the status only explains the stall. */
const STALLED_INTERVAL_MS = 6_000;
/** All viewers stall together, so each one lengthens those intervals. The audience then polls at most 100 times a second. */
const SPREAD_PER_VIEWER_MS = 10;

export const statusInterval = (stream: StreamStatus | undefined): number =>
  stream?.live ? LIVE_INTERVAL_MS : WAITING_INTERVAL_MS;

/** Whether a recent status, read at `readAt`, says that a request to play would fail. An old one does not count: control-api may be down. */
export const isOffline = (stream: StreamStatus | undefined, readAt = 0): boolean =>
  Date.now() - readAt < 1.5 * WAITING_INTERVAL_MS &&
  stream !== undefined &&
  !(stream.live || stream.reconnecting || stream.on_demand);

/**
 * Polls the status while `unsettled`. Also reads it whenever the session stalls or resumes: the broadcast may have ended, or have another encoder.
 */
export function usePolling(unsettled: boolean, stalled: boolean, refresh: () => unknown, viewers?: number): void {
  // The status has no count during a dropout.
  const audience = useRef(0);
  audience.current = viewers ?? audience.current;
  const wasStalled = useRef(false);
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const spread = audience.current * SPREAD_PER_VIEWER_MS;
    const poll = (count: number): void => {
      refresh();
      const mean = stalled ? STALLED_INTERVAL_MS : Math.min(count * POLL_STEP_MS, POLL_INTERVAL_MAX_MS);
      const interval = mean * (0.75 + Math.random() / 2);
      if (unsettled && count < POLLS_MAX) timer = setTimeout(poll, interval + spread, count + 1);
    };
    if (unsettled || stalled !== wasStalled.current) {
      if (spread < POLL_STEP_MS) poll(1);
      else timer = setTimeout(poll, Math.random() * spread, 1);
    }
    wasStalled.current = stalled;
    return () => clearTimeout(timer);
  }, [unsettled, stalled]);
}

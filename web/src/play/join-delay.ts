/** Spreads the joins of a waiting crowd. A WebRTC join costs the server as much CPU as ten seconds of watching. */
import { useMemo } from "preact/hooks";
import type { Live } from "../api/schema";
import { useElapsed } from "./use-elapsed";

/** This many players join at once. Each further one widens the spread by a step. */
const AT_ONCE = 100;
const SPREAD_STEP_MS = 15;
const SPREAD_MAX_MS = 15_000;

/** Whether this player's turn to join the broadcast is still to come. */
export function useJoinDelay(live: Live | null | undefined): boolean {
  const delay = useMemo(() => {
    const waiting = (live?.audience ?? 0) - (live?.viewers ?? 0);
    return Math.random() * Math.min((waiting - AT_ONCE) * SPREAD_STEP_MS, SPREAD_MAX_MS);
  }, [live?.since]);
  return !useElapsed(delay > 0, delay) && delay > 0;
}

/** Drives the state machine: tells it of the page, the session and its timers, and does what it has decided. */
import type { RefObject } from "preact";
import { useEffect, useLayoutEffect, useReducer, useRef } from "preact/hooks";
import { usePolling } from "../polling";
import type { Replay } from "../recording";
import { useSession } from "../session";
import { canDecode, supportsWebrtcVideo } from "../status";
import type { Playing, Wanted } from "../use-player";
import { decide, timersOf } from "./decide";
import { expectsTracks, mediaOf, planOf } from "./plan";
import { type Browser, initial, type Page, type Timer } from "./state";
import { useTracks } from "./use-tracks";
import { isUnsettled, viewOf } from "./view";

const INSPECTION_INTERVAL_MS = 1_000;

interface Request extends Wanted, Pick<Page, "captionsNeedHls"> {
  replay: Replay | undefined;
}

export function usePlayback(
  video: RefObject<HTMLVideoElement | null>,
  request: Request,
): Omit<Playing, "captions" | "seeking"> & { seek: (position: number) => void } {
  const { replay, stream, refresh } = request;
  const page: Page = { ...request, replaying: Boolean(replay), hidden: document.hidden, browser: browser() };
  const committed = useRef(initial(page));
  const [, redraw] = useReducer<number, unknown>((count) => count + 1, 0);

  const asked = decide(committed.current, { type: "page", page, random: Math.random() });
  const plan = planOf(asked);
  const { audio, selection, menus } = useTracks(request.audio, mediaOf(asked), replay);
  const { seek, ...session } = useSession(video, request, { ...plan, audio }, replay, selection);
  const state = decide(asked, { type: "session", session });

  useLayoutEffect(() => {
    committed.current = state;
    // What the session has reported can call for another one.
    if (JSON.stringify(planOf(state)) !== JSON.stringify(plan)) redraw(state);
  });
  useTimers(timersOf(state), (timer) => {
    committed.current = decide(committed.current, { type: "timeout", timer });
    redraw(timer);
  });
  useEffect(() => {
    document.addEventListener("visibilitychange", redraw);
    return () => document.removeEventListener("visibilitychange", redraw);
  }, []);

  useEffect(() => {
    if (state.contradictions > 0) refresh();
  }, [state.contradictions]);
  useEffect(() => {
    if (!expectsTracks(state)) return;
    const timer = setInterval(refresh, INSPECTION_INTERVAL_MS);
    return () => clearInterval(timer);
  }, [expectsTracks(state)]);
  usePolling(isUnsettled(state), session.stalled, refresh, stream?.live?.viewers);

  return { ...viewOf(state), ...menus(plan.way, session.rates), seek };
}

function browser(): Browser {
  if (!("RTCPeerConnection" in globalThis)) return { webrtc: "none", canDecode };
  return { webrtc: supportsWebrtcVideo() ? "video" : "audio", canDecode };
}

function useTimers(wanted: Map<Timer, number>, onTimeout: (timer: Timer) => void): void {
  const started = useRef(new Map<Timer, ReturnType<typeof setTimeout>>()).current;
  useLayoutEffect(() => {
    for (const [timer, handle] of started) {
      if (wanted.has(timer)) continue;
      clearTimeout(handle);
      started.delete(timer);
    }
    for (const [timer, ms] of wanted) if (!started.has(timer)) started.set(timer, setTimeout(onTimeout, ms, timer));
  });
  useLayoutEffect(
    () => () => {
      for (const handle of started.values()) clearTimeout(handle);
    },
    [],
  );
}

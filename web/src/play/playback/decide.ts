/** A player's state machine. It has no clock, randomness or DOM, and a repeated event changes nothing. */
import type { Live } from "../../api/schema";
import { negotiationFailed } from "../status";
import { lacksTracks, sparesTranscoder } from "./plan";
import type { Broadcast, Page, Session, State, Timer } from "./state";
import { hasFrame, isMoving } from "./view";

/** Playback starts without the stream's status after this time: it must not depend on control-api. */
const STATUS_TIMEOUT_MS = 1_000;
/** An edge reports the tracks of a new broadcast within this time. */
const INSPECTION_TIMEOUT_MS = 4_000;
/** "Automatic" starts a transcoder after all if HLS has shown no frame by then. */
const HLS_START_TIMEOUT_MS = 8_000;
/** The time for a live stream to fail over to another media node, or for its publisher to change networks. */
const COMEBACK_TIMEOUT_MS = 8_000;
/** A stall that ends within this time, such as a switch to the backup encoder, gets no notice. */
const NOTICE_DELAY_MS = 1_000;
/** This many players join at once. Each further one widens the spread by a step. */
const JOINS_AT_ONCE = 100;
const SPREAD_STEP_MS = 15;
const SPREAD_MAX_MS = 15_000;

/** `random` is between 0 and 1. */
export type PlaybackEvent =
  | { type: "page"; page: Page; random: number }
  | { type: "session"; session: Session }
  | { type: "timeout"; timer: Timer };

export function decide(state: State, event: PlaybackEvent): State {
  const next = apply(state, event);
  const timers = timersOf(next);
  return { ...next, elapsed: next.elapsed.filter((timer) => timers.has(timer)) };
}

/** The timers whose conditions hold, with their durations in ms. Each starts when it appears here, and is cancelled when it disappears. */
export function timersOf(state: State): Map<Timer, number> {
  const { page, session } = state;
  const timers = new Map<Timer, number>([["status", STATUS_TIMEOUT_MS]]);
  // Browsers do not load media in a hidden tab.
  const isLoading = ["connecting", "playing"].includes(session.state.state) && !state.played && !page.hidden;
  if (isLoading && page.stream?.live && sparesTranscoder(state)) timers.set("hlsStart", HLS_START_TIMEOUT_MS);
  if (lacksTracks(state)) timers.set("inspection", INSPECTION_TIMEOUT_MS);
  if (state.joinDelayMs > 0) timers.set("join", state.joinDelayMs);
  if (!isMoving(state)) timers.set("comeback", COMEBACK_TIMEOUT_MS);
  if (session.stalled) timers.set("notice", NOTICE_DELAY_MS);
  return timers;
}

function apply(state: State, event: PlaybackEvent): State {
  switch (event.type) {
    case "page":
      return onPage(state, event.page, event.random);
    case "session":
      return onSession(state, event.session);
    case "timeout":
      return onTimeout(state, event.timer);
  }
}

function onPage(state: State, page: Page, random: number): State {
  const live = page.stream?.live;
  const lastMedia = live?.media ?? state.lastMedia;
  const isRetry = page.choice !== state.page.choice || page.turn !== state.page.turn;
  const isSameBroadcast = live?.since === state.page.stream?.live?.since;
  return {
    ...state,
    page,
    lastMedia,
    broadcast: live ? followBroadcast(state.broadcast, live, lastMedia) : state.broadcast,
    joinDelayMs: isSameBroadcast ? state.joinDelayMs : random * joinSpread(live),
    webrtcFailure: isRetry ? undefined : state.webrtcFailure,
    dropout: !live && (state.dropout || Boolean(page.stream?.reconnecting)),
  };
}

function onSession(state: State, session: Session): State {
  const { stream, replaying } = state.page;
  const now = session.state;
  const next = { ...state, session };
  next.played = !replaying && (state.played || hasFrame(next));
  next.hlsFailed ||= now.state === "refused" && now.problem.code === "no-hls";
  if (now.state === state.session.state.state) return next;
  if (now.state === "blocked") next.webrtcFailure = "network";
  if (negotiationFailed(now)) next.webrtcFailure = "negotiation";
  // The edge is the first to know that a broadcast has started or stopped. An interruption is already being polled.
  if (stream && !("interrupted" in now) && now.state === (stream.live ? "waiting" : "playing"))
    next.contradictions += 1;
  return next;
}

function onTimeout(state: State, timer: Timer): State {
  if (!timersOf(state).has(timer) || state.elapsed.includes(timer)) return state;
  return { ...state, elapsed: [...state.elapsed, timer], hlsFailed: state.hlsFailed || timer === "hlsStart" };
}

/** Decides whether the broadcast deserves a transcoded copy for WebRTC. Until then, "Automatic" plays it by HLS. */
function followBroadcast(known: Broadcast, live: Live, media: Live["media"]): Broadcast {
  const broadcast: Broadcast = known.since === live.since ? known : { since: live.since };
  const threshold = media?.webrtc_from_viewers;
  if (!threshold) return live.media ? { ...broadcast, directEpoch: live.epoch } : broadcast;
  const isLarge = Math.max(live.audience ?? 0, live.viewers) >= threshold;
  // A failover to another encoder keeps the viewer's session.
  const isFailover = (broadcast.directEpoch ?? live.epoch) !== live.epoch;
  // Publishing by WHIP is itself a request for real time.
  return isLarge || isFailover || live.protocol === "webrtc" ? { ...broadcast, deservesCopy: true } : broadcast;
}

/** The time in ms over which a waiting crowd joins. A WebRTC join costs the server as much CPU as ten seconds of watching. */
function joinSpread(live: Live | null | undefined): number {
  const waiting = (live?.audience ?? 0) - (live?.viewers ?? 0);
  return Math.min(Math.max(0, waiting - JOINS_AT_ONCE) * SPREAD_STEP_MS, SPREAD_MAX_MS);
}

/** What a player shows. */
import type { PlayerState } from "../../../rtc/src/player";
import type { Rates } from "../../../rtc/src/stats";
import { type Limitation, limitationOf, negotiationFailed, type Phase, phaseOf } from "../status";
import { isInspecting, mediaOf, wayOf } from "./plan";
import type { Source, State } from "./state";

export interface View {
  state: PlayerState;
  rates: Rates | undefined;
  /** The protocol that is playing or being tried. */
  way: Source;
  /** The element has media to show. */
  flowing: boolean;
  /** It shows the last frame while the session waits for more. */
  frozen: boolean;
  /** Why it is frozen, or not flowing. */
  phase: Phase;
  limitation: Limitation | undefined;
  /** The stream is known to have no playable audio. */
  silent: boolean;
  /** "Automatic" uses HLS because the network blocks WebRTC. */
  blocked: boolean;
}

export function viewOf(state: State): View {
  const { page, session, played, dropout, elapsed } = state;
  const { rates } = session;
  const way = wayOf(state);
  const media = mediaOf(state);
  const isAutomatic = page.choice === "auto";
  const isFallingBack = isAutomatic && (session.state.state === "blocked" || negotiationFailed(session.state));
  const phase = phaseOf(session.state, page.stream, { played, dropout, timedOut: elapsed.includes("comeback") });
  const flowing = isMoving(state) || (hasFrame(state) && phase !== "ended");
  const hasVideo = rates !== undefined && rates.frames + rates.width > 0;
  const limitation = limitationOf(page.replaying ? { video: false } : media, hasVideo, way === "webrtc", rates?.slow);
  return {
    state: isFallingBack ? { state: "connecting" } : session.state,
    rates,
    way,
    flowing,
    frozen: flowing && elapsed.includes("notice"),
    phase,
    limitation: flowing ? limitation : undefined,
    silent: media?.audio === false,
    blocked: isAutomatic && state.webrtcFailure === "network" && !page.replaying && session.state.state !== "refused",
  };
}

export function hasFrame(state: State): boolean {
  const { rates } = state.session;
  if (!rates || (!state.played && isInspecting(state))) return false;
  return state.page.replaying || rates.frames + rates.audioPackets > 0 || ("played" in rates && rates.played > 0);
}

export const isMoving = (state: State): boolean => hasFrame(state) && !state.session.stalled;

/** The stream's status is about to change, so it is polled more often. */
export function isUnsettled(state: State): boolean {
  const { stream } = state.page;
  if (state.session.state.state === "refused") return false;
  return Boolean(stream?.reconnecting || (stream?.live && state.played && !isMoving(state)));
}

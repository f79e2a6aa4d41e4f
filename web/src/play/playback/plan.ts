/**
 * Which session a player needs. "Automatic" uses WebRTC, and HLS where the network, the browser or the encoder rules that out, and where
 * WebRTC would need a transcoder that HLS does not.
 */
import type { Live } from "../../api/schema";
import { isUnplayable } from "../status";
import type { Source, State } from "./state";

export interface Plan {
  way: Source;
  /** The page knows enough to create a session. */
  ready: boolean;
  /** The session exists, but its attempts end as "not live" without a request to the edge. */
  deferred: boolean;
  audioOnly: boolean;
  /** HLS plays the encoder's video although it is not H.264. */
  original: boolean;
}

export function planOf(state: State): Plan {
  const { page, elapsed } = state;
  const way = wayOf(state);
  const awaitsStatus = !page.replaying && !page.stream && !elapsed.includes("status");
  const awaitsTurn = state.joinDelayMs > 0 && !elapsed.includes("join");
  return {
    way,
    ready: page.ready && !awaitsStatus && !isUnplayable(page.stream?.live?.media),
    // A WHEP session could start a transcoder for a stream that "Automatic" then plays by HLS.
    deferred: awaitsTurn || (isInspecting(state) && page.choice === "auto"),
    // WebRTC keeps its video track where it can, so that video which starts late needs no new session.
    audioOnly: mediaOf(state)?.video === false && (way === "hls" || page.browser.webrtc !== "video"),
    original: way === "hls" && decodesOriginal(state),
  };
}

export const mediaOf = ({ page, lastMedia }: State): Live["media"] => (page.replaying ? undefined : lastMedia);

export function wayOf(state: State): Source {
  if (state.page.replaying) return "recording";
  if (state.page.choice !== "auto") return state.page.choice;
  return state.webrtcFailure || !suitsWebrtc(state) || prefersHls(state) ? "hls" : "webrtc";
}

/** Whether WebRTC delivers everything that is playable and wanted in this stream. */
function suitsWebrtc(state: State): boolean {
  const media = mediaOf(state);
  const { browser, captionsNeedHls } = state.page;
  if (captionsNeedHls && media?.captions) return false;
  if (media?.video === false) return browser.webrtc !== "none";
  return media?.webrtc !== false && browser.webrtc === "video";
}

function decodesOriginal(state: State): boolean {
  const media = mediaOf(state);
  // A browser may claim a codec and then fail to decode it.
  if (!media?.original_codec || (state.hlsFailed && media.webrtc)) return false;
  return state.page.browser.canDecode(media.original_codec);
}

function prefersHls(state: State): boolean {
  const media = mediaOf(state);
  if (state.hlsFailed || state.page.stream?.real_time) return false;
  if (media?.original_codec) return decodesOriginal(state);
  // WebRTC would need a converted copy, which a small audience does not justify.
  return Boolean(media?.webrtc_from_viewers) && !state.broadcast.deservesCopy;
}

/** HLS is playing what a transcoder could convert instead. */
export const sparesTranscoder = (state: State): boolean =>
  wayOf(state) === "hls" && (prefersHls(state) || decodesOriginal(state));

export const lacksTracks = ({ page }: State): boolean => Boolean(page.stream?.live && !page.stream.live.media);

/** The status of a new broadcast is about to name its tracks. */
export const expectsTracks = (state: State): boolean => lacksTracks(state) && !state.elapsed.includes("inspection");

/** Video from an encoder stays hidden until it is known to be free of B-frames. */
export const isInspecting = (state: State): boolean =>
  expectsTracks(state) && wayOf(state) === "webrtc" && state.page.stream?.live?.protocol !== "webrtc";

/** What the player shows, decided from its own state and from what control-api reports about the stream. */
import type { PlayerState } from "../../rtc/src/player";
import type { EndReason, Live, Stream } from "../api/schema";

export type StreamStatus = Pick<
  Stream,
  "live" | "reconnecting" | "ended" | "event_ended_at" | "starts_at" | "on_demand" | "real_time"
>;

/** Why nothing is playing. `reconnecting` is about the viewer's connection, `interrupted` about the encoder's. `starting`: an on-demand source. */
export type Phase = "loading" | "starting" | "reconnecting" | "interrupted" | "offline" | "ended" | "unplayable";

/** What is missing from a stream that is playing. */
export type Limitation =
  "awaitingVideo" | "audioOnly" | "unplayableVideo" | "unplayableAudio" | "choppy" | "slowConnection";

/**
 * The reasons for which the player shows "ended" at once. `connection_lost` is reported only after the reconnect
 * window. After other reasons, a new broadcast often follows within seconds.
 */
const FINAL_ENDS: readonly EndReason[] = ["client_left", "kicked", "revoked", "connection_lost", "invalid_media"];
const NEGOTIATION_ERRORS = ["sdp-unsupported", "sdp-malformed", "bad-answer"];

/** False in Firefox without the OpenH264 plugin, and on an iPhone in Lockdown Mode. */
export const supportsWebrtcVideo = (): boolean =>
  "RTCPeerConnection" in globalThis &&
  (RTCRtpReceiver.getCapabilities?.("video")?.codecs.some(({ mimeType }) => /h264/i.test(mimeType)) ?? true);

/** Takes an RFC 6381 codec string. An iPhone has no `MediaSource`. */
export function canDecode(codec: string): boolean {
  const type = `video/mp4;codecs="${codec}"`;
  return globalThis.MediaSource?.isTypeSupported(type) ?? document.createElement("video").canPlayType(type) !== "";
}

export const negotiationFailed = (state: PlayerState): boolean =>
  state.state === "refused" && NEGOTIATION_ERRORS.includes(state.problem.code);

export const isUnplayable = (media: Live["media"]): boolean => media?.video === false && !media.audio;

/** What this page has seen of the stream. */
interface Seen {
  played: boolean;
  /** Media has been missing for longer than a reconnect takes. */
  timedOut: boolean;
  /** The broadcast was waiting for its encoder, and has not been live since. */
  dropout: boolean;
}

export function phaseOf(
  state: PlayerState,
  stream: StreamStatus | undefined,
  { played, timedOut, dropout }: Seen,
): Phase {
  if (stream?.reconnecting || stream?.live?.stalled) return "interrupted";
  const pending = played ? "reconnecting" : "loading";
  if (stream?.live) return isUnplayable(stream.live.media) ? "unplayable" : pending;
  // The request to play starts the source, however its last broadcast ended.
  if (stream?.on_demand) return "starting";
  if (stream?.ended && (dropout || FINAL_ENDS.includes(stream.ended.reason))) return "ended";
  if (state.state !== "waiting" || state.problem.code !== "stream-not-live") return pending;
  if (!played) return stream?.event_ended_at ? "ended" : "offline";
  return timedOut ? "ended" : pending;
}

export function limitationOf(
  media: Partial<Live["media"]>,
  hasVideo: boolean,
  byWebrtc: boolean,
  isSlow = false,
): Limitation | undefined {
  if (!hasVideo && media?.unplayable_video) return "unplayableVideo";
  if (!hasVideo) return media?.video === false ? "audioOnly" : "awaitingVideo";
  if (isSlow) return "slowConnection";
  if (media?.unplayable_audio) return "unplayableAudio";
  return byWebrtc && media?.webrtc === false ? "choppy" : undefined;
}

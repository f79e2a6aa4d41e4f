/** Whether "Automatic" plays by HLS so that a few viewers do not start a transcoder. */
import { useRef } from "preact/hooks";
import type { Live } from "../api/schema";
import type { StreamStatus } from "./status";

interface Broadcast {
  since?: string;
  /** The last epoch whose video needed no copy. */
  directEpoch?: number;
  /** WebRTC is used for the rest of the broadcast. */
  webrtc?: boolean;
}

/** `media` outlasts the broadcast. */
export function useSmallAudience(stream: StreamStatus | undefined, media: Live["media"]): boolean {
  const known = useRef<Broadcast>({});
  const [live, threshold] = [stream?.live, media?.webrtc_from_viewers];
  if (live && known.current.since !== live.since) known.current = { since: live.since };
  const broadcast = known.current;
  if (live?.media && !threshold) broadcast.directEpoch = live.epoch;
  if (live && threshold) {
    const isLarge = Math.max(live.audience ?? 0, live.viewers) >= threshold;
    // A failover to another encoder keeps the viewer's session.
    const isFailover = (broadcast.directEpoch ?? live.epoch) !== live.epoch;
    // Publishing by WHIP is itself a request for real time.
    broadcast.webrtc ||= isLarge || isFailover || live.protocol === "webrtc";
  }
  return Boolean(threshold) && !stream?.real_time && !broadcast.webrtc;
}

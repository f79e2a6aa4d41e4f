/** Whether "Automatic" plays by HLS so that a few viewers do not start a transcoder. */
import { useRef } from "preact/hooks";
import type { Live } from "../api/schema";
import type { StreamStatus } from "./status";

/** `media` outlasts the broadcast. Once the audience has been large, the player stays on WebRTC for the rest of that broadcast. */
export function useSmallAudience(stream: StreamStatus | undefined, media: Live["media"]): boolean {
  const broadcast = useRef<{ since?: string; webrtc: boolean }>({ webrtc: false });
  const [live, threshold] = [stream?.live, media?.webrtc_from_viewers];
  if (!threshold || stream?.real_time) return false;
  if (live) {
    const stays = broadcast.current.since === live.since && broadcast.current.webrtc;
    const isLarge = Math.max(live.audience ?? 0, live.viewers) >= threshold;
    // Publishing by WHIP is itself a request for real time.
    broadcast.current = { since: live.since, webrtc: stays || isLarge || live.protocol === "webrtc" };
  }
  return !broadcast.current.webrtc;
}

/** How a tile shows a live stream without starting a transcoder. */
import type { LiveMedia } from "../../api/schema";

export interface Abilities {
  webrtc: boolean;
  /** HTTP/1.1 has six connections per origin, which a few HLS players use up. */
  isMultiplexed: boolean;
  decodes: (codec: string) => boolean;
}

export function tileMode(media: LiveMedia, browser: Abilities): "webrtc" | "hls" | "still" {
  const { video, webrtc, webrtc_from_viewers, original_codec, hls_needs_copy } = media;
  if (!video) return "still";
  // Such H.264 is converted for WebRTC and for HLS alike.
  if (hls_needs_copy && !original_codec) return "still";
  if (browser.webrtc && webrtc && webrtc_from_viewers == null && !original_codec) return "webrtc";
  return browser.isMultiplexed && (!original_codec || browser.decodes(original_codec)) ? "hls" : "still";
}

/** Display names for API values. */
import type { Protocol } from "../api/schema";

const PROTOCOLS: Record<Protocol, string> = {
  webrtc: "WebRTC",
  rtmp: "RTMP",
  srt: "SRT",
  hls: "HLS",
  http_flv: "HTTP-FLV",
};

/** A newer server may send protocols that this page does not know. */
export const protocolName = (protocol: string): string => PROTOCOLS[protocol as Protocol] ?? protocol;

/** The first letter, by code point so that it works in every script. */
export function initial(name: string): string {
  return ([...name.trim()][0] ?? "?").toUpperCase();
}

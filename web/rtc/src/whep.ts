/** Watching by WHEP. */
import { type Opened, open } from "./signal.js";

export interface Watching {
  pc: RTCPeerConnection;
  media: MediaStream;
  /** See {@link Opened.url}. */
  url?: string | undefined;
  stop(stalledMs?: number): Promise<void>;
}

/** Starts one session. Throws a `Problem`; 409 means that nobody publishes yet. */
export async function watch(url: string, token: string | undefined, audioOnly = false): Promise<Watching> {
  const pc = new RTCPeerConnection({ bundlePolicy: "max-bundle" });
  const media = new MediaStream();
  pc.addEventListener("track", ({ track }) => media.addTrack(track));
  pc.addTransceiver("audio", { direction: "recvonly" });
  if (!audioOnly) pc.addTransceiver("video", { direction: "recvonly" });
  try {
    const { sdp = "" } = await pc.createOffer();
    await pc.setLocalDescription({ type: "offer", sdp: withStereo(sdp) });
    const session: Opened = await open(pc, url, token);
    const stop = async (stalledMs?: number): Promise<void> => {
      const ended = session.close(stalledMs);
      pc.close();
      await ended;
    };
    return { pc, media, url: session.url, stop };
  } catch (problem) {
    pc.close();
    throw problem;
  }
}

/** Requests stereo Opus (RFC 7587, section 6.1). Chromium downmixes to mono unless its own offer has `stereo=1`. */
export function withStereo(sdp: string): string {
  const payloadType = /^a=rtpmap:(\d+) opus\//im.exec(sdp)?.[1];
  if (payloadType === undefined) return sdp;
  const fmtp = new RegExp(`^a=fmtp:${payloadType} .*`, "m");
  return sdp.replace(fmtp, (line) => (/[ ;]stereo=/.test(line) ? line : `${line};stereo=1`));
}

/** Watching by WHEP. */
import { withStereo } from "./offer.js";
import { type Opened, type OpenOptions, open } from "./signal.js";

export interface Watching {
  pc: RTCPeerConnection;
  media: MediaStream;
  /** See {@link Opened.url}. */
  url?: string | undefined;
  postMs: number;
  silenceTimeoutMs?: number;
  stop(stalledMs?: number): Promise<void>;
}

/** Starts one session. Throws a `Problem`; 409 means that nobody publishes yet. */
export async function watch(
  url: string,
  token: string | undefined,
  audioOnly = false,
  options?: OpenOptions,
): Promise<Watching> {
  const pc = new RTCPeerConnection({ bundlePolicy: "max-bundle" });
  const media = new MediaStream();
  pc.addEventListener("track", ({ track }) => media.addTrack(track));
  pc.addTransceiver("audio", { direction: "recvonly" });
  if (!audioOnly) pc.addTransceiver("video", { direction: "recvonly" });
  try {
    const session: Opened = await open(pc, url, token, { ...options, tune: withStereo });
    const stop = async (stalledMs?: number): Promise<void> => {
      const ended = session.close(stalledMs);
      pc.close();
      await ended;
    };
    return { ...session, pc, media, stop };
  } catch (problem) {
    pc.close();
    throw problem;
  }
}

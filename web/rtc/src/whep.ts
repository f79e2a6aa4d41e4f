/** Watching by WHEP. */
import { withStereo } from "./offer.js";
import { type Opened, type OpenOptions, open } from "./signal.js";

/** Reads a video receiver's frames. It reports nothing before `start`, because a session may lose a race and never be shown. */
export type Tap = (receiver: RTCRtpReceiver) => { start(): void; stop(): void };

export interface Watching {
  pc: RTCPeerConnection;
  media: MediaStream;
  /** See {@link Opened.url}. */
  url?: string | undefined;
  postMs: number;
  silenceTimeoutMs?: number;
  tapped?: ReturnType<Tap> | undefined;
  stop(stalledMs?: number): Promise<void>;
}

/** Starts one session. Throws a `Problem`; 409 means that nobody publishes yet. */
export async function watch(
  url: string,
  token: string | undefined,
  audioOnly = false,
  options?: OpenOptions,
  tap?: Tap,
): Promise<Watching> {
  const pc = new RTCPeerConnection({ bundlePolicy: "max-bundle" });
  const media = new MediaStream();
  pc.addEventListener("track", ({ track }) => media.addTrack(track));
  pc.addTransceiver("audio", { direction: "recvonly" });
  const video = audioOnly ? undefined : pc.addTransceiver("video", { direction: "recvonly" });
  const tapped = video && tap?.(video.receiver);
  try {
    const session: Opened = await open(pc, url, token, { ...options, tune: withStereo });
    const stop = async (stalledMs?: number): Promise<void> => {
      const ended = session.close(stalledMs);
      tapped?.stop();
      pc.close();
      await ended;
    };
    return { ...session, pc, media, tapped, stop };
  } catch (problem) {
    tapped?.stop();
    pc.close();
    throw problem;
  }
}

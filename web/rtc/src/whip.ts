/** Publishing by WHIP. */
import { Problem } from "./problem.js";
import { type Allow, type Opened, open } from "./signal.js";

export interface Sending {
  pc: RTCPeerConnection;
  /** See {@link Opened.url}. */
  url: string | undefined;
  /** Sends other tracks in place of those of their kinds, without a new session. */
  replace(media: MediaStream): Promise<void>;
  stop(): Promise<void>;
}

/** Which existing publisher the new session may displace. */
export interface Claim {
  /** Displaces whoever is publishing now. */
  takeover: boolean;
  /** The URL of this page's previous session, which the new one replaces. */
  replaces: string | undefined;
  allow: Allow | undefined;
}

/** Largest first. Smaller pictures need more bits per pixel. */
const SIMULCAST_LAYERS = [
  { rid: "h", scaleResolutionDownBy: 1, share: 1 },
  { rid: "m", scaleResolutionDownBy: 2, share: 0.3 },
  { rid: "l", scaleResolutionDownBy: 4, share: 0.1 },
];

/** `bitrate` is that of the full-size video. */
export function videoEncodings(bitrate: number, simulcast: boolean): RTCRtpEncodingParameters[] {
  if (!simulcast) return [{ maxBitrate: bitrate }];
  return SIMULCAST_LAYERS.map(({ share, ...layer }) => ({ ...layer, maxBitrate: Math.round(bitrate * share) }));
}

/** Starts one session. It sends H.264, which reaches every kind of viewer unchanged, or else VP8, which the server has to convert. */
export async function send(
  url: string,
  media: MediaStream,
  encodings: RTCRtpEncodingParameters[],
  token: string | undefined,
  { takeover, replaces, allow }: Claim,
): Promise<Sending> {
  const pc = new RTCPeerConnection({ bundlePolicy: "max-bundle" });
  const silence = new Silence();
  const tracks = (from: MediaStream) => [from.getVideoTracks()[0], from.getAudioTracks()[0] ?? silence.track];
  try {
    for (const track of tracks(media)) {
      if (!track) continue;
      const sendEncodings = track.kind === "video" ? encodings : [];
      const transceiver = pc.addTransceiver(track, { direction: "sendonly", streams: [media], sendEncodings });
      if (track.kind === "video") chooseCodec(transceiver);
    }
    const endpoint = new URL(url, document.baseURI);
    if (takeover) endpoint.searchParams.set("takeover", "1");
    const session: Opened = await open(pc, endpoint.href, token, { allow, replaces });
    const stop = async (): Promise<void> => {
      const ended = session.close();
      pc.close();
      silence.end();
      await ended;
    };
    const replace = async (next: MediaStream): Promise<void> => {
      for (const { sender, receiver } of pc.getTransceivers()) {
        const track = tracks(next).find((each) => each?.kind === receiver.track.kind) ?? null;
        // This fails if the session has ended. The next session starts with the current tracks anyway.
        await sender.replaceTrack(track).catch(() => undefined);
        if (pc.signalingState !== "closed") await applyContentHint(sender);
      }
    };
    return { pc, url: session.url, replace, stop };
  } catch (problem) {
    pc.close();
    silence.end();
    throw problem instanceof Problem && problem.code === "sdp-unsupported" && !canSendH264() ? noH264() : problem;
  }
}

/** Keeps the resolution of a track whose `contentHint` is `detail`. Chromium infers that; Firefox has to be told. */
export async function applyContentHint(sender: RTCRtpSender): Promise<void> {
  const { degradationPreference, ...parameters } = sender.getParameters();
  const isDetailed = sender.track?.contentHint === "detail";
  if (isDetailed === (degradationPreference === "maintain-resolution")) return;
  try {
    await sender.setParameters(
      isDetailed ? { ...parameters, degradationPreference: "maintain-resolution" } : parameters,
    );
  } catch (cause) {
    console.warn("Keystone: the browser refused the video's degradation preference", cause);
  }
}

/**
 * A silent track for a source without audio. Viewers negotiate their tracks only once, so one who joined a stream
 * without an audio track would not hear a microphone that is turned on later.
 */
class Silence {
  #context: AudioContext | undefined;
  #track: MediaStreamTrack | undefined;

  /** Made when it is asked for. */
  get track(): MediaStreamTrack | undefined {
    if (this.#context === undefined) {
      this.#context = new AudioContext();
      const destination = this.#context.createMediaStreamDestination();
      const nothing = new ConstantSourceNode(this.#context, { offset: 0 });
      nothing.connect(destination);
      nothing.start();
      this.#track = destination.stream.getAudioTracks()[0];
    }
    return this.#track;
  }

  end(): void {
    void this.#context?.close();
  }
}

/** False in Firefox without the OpenH264 plugin. */
export const canSendH264 = (): boolean =>
  globalThis.RTCRtpSender?.getCapabilities("video")?.codecs.some(isH264) ?? false;

export const canSendVideo = (): boolean =>
  canSendH264() || (globalThis.RTCRtpSender?.getCapabilities("video")?.codecs.some(isVp8) ?? false);

const noH264 = (): Problem => new Problem(0, "no-h264", "this browser cannot encode H.264");

function chooseCodec(transceiver: RTCRtpTransceiver): void {
  if (!canSendVideo()) throw noH264();
  const codecs = RTCRtpSender.getCapabilities("video")?.codecs ?? [];
  transceiver.setCodecPreferences([...(canSendH264() ? [] : codecs.filter(isVp8)), ...h264First(codecs)]);
}

/** H.264 and what belongs to it: most widely decoded profile first, repair (`rtx`) last, other codecs not at all. */
export function h264First<T extends { mimeType: string; sdpFmtpLine?: string }>(codecs: readonly T[]): T[] {
  const rank = ({ sdpFmtpLine = "" }: T): number =>
    (/profile-level-id=42[0-9a-f]{4}/i.test(sdpFmtpLine) ? 0 : 2) + (/packetization-mode=1/.test(sdpFmtpLine) ? 0 : 1);
  const video = codecs.filter(isH264).sort((a, b) => rank(a) - rank(b));
  return [...video, ...codecs.filter(({ mimeType }) => /\/rtx$/i.test(mimeType))];
}

function isVp8({ mimeType }: { mimeType: string }): boolean {
  return /\/vp8$/i.test(mimeType);
}

function isH264({ mimeType }: { mimeType: string }): boolean {
  return /\/h264$/i.test(mimeType);
}

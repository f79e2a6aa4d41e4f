/** Cameras, microphones and screens of this machine. */
import { Problem } from "../../../rtc/src/problem";
import { studio } from "../../text/studio";
import { ASPECT_RATIO, FRAME_RATE, frameSize, type Scene } from "./layout";
import { cameraOf, isDevice, isScreen, markAsScreen, microphoneOf } from "./tracks";

export interface Quality {
  label: string;
  height: number;
  /** The maximum, in bit/s. */
  bitrate: number;
}

export const QUALITIES: readonly Quality[] = [
  { label: "360p", height: 360, bitrate: 800_000 },
  { label: "720p", height: 720, bitrate: 2_500_000 },
  { label: "1080p", height: 1080, bitrate: 5_000_000 },
];

export interface CaptureSettings extends Scene {
  quality: Quality;
  /** Device ids; empty for whatever the browser prefers. */
  camera: string;
  microphone: string;
  /** Which of a phone's cameras, if `camera` is empty. */
  facing?: "user" | "environment";
}

/** Phones do not support screen sharing. */
export const canShareScreen = (): boolean => "getDisplayMedia" in (navigator.mediaDevices ?? {});

export interface Device {
  id: string;
  label: string;
}

/** The active capture and its settings. */
export interface On {
  settings: CaptureSettings;
  media: MediaStream;
}

const SOUND = { echoCancellation: true, channelCount: { ideal: 2 } };
/** Filters for speech would damage music. */
const SCREEN_SOUND = { echoCancellation: false, noiseSuppression: false, autoGainControl: false };

/** The video constraints. A screen is captured to fit the frame, so that its text is scaled only once. */
export function size(source: "camera" | "screen", quality: Quality): MediaTrackConstraints {
  const { width, height } = frameSize(quality.height);
  const frameRate = { ideal: FRAME_RATE, max: FRAME_RATE };
  if (source === "screen") return { width: { max: width }, height: { max: height }, frameRate };
  return { height: { ideal: height }, aspectRatio: { ideal: ASPECT_RATIO }, frameRate };
}

/** The problem's code when the user or the browser has denied access. */
export const BLOCKED = "camera-blocked";
/** How Chromium and Firefox report a device that is in use. */
const BUSY = ["NotReadableError", "AbortError"];

/**
 * Opens the devices of `settings`, and reuses the tracks of `on` that still fit, so that another microphone does not ask for the screen again.
 * Throws a {@link Problem} that says what to do. The tracks that were to be replaced may have ended by then: iOS ends them itself, and many Android
 * phones open a second camera only after the first is closed.
 */
export async function capture(settings: CaptureSettings, on?: On): Promise<MediaStream> {
  if (!navigator.mediaDevices?.getUserMedia) {
    throw new Problem(0, "insecure", studio.problems.insecure);
  }
  // The screen comes first, because browsers offer it only right after a click.
  const shared = settings.screenOn ? await screen(settings, on) : [];
  try {
    return new MediaStream([...shared, ...(await cameraAndMicrophone(settings, on))]);
  } catch (cause) {
    stopAll(new MediaStream(shared), on?.media);
    throw problemOf(cause);
  }
}

async function cameraAndMicrophone(settings: CaptureSettings, on: On | undefined): Promise<MediaStreamTrack[]> {
  const video = on && sameCamera(settings, on.settings) ? ifLive(cameraOf(on.media)) : undefined;
  const sameMicrophone = settings.microphone === on?.settings.microphone;
  const audio = sameMicrophone ? ifLive(microphoneOf(on?.media)) : undefined;
  const open = async (): Promise<MediaStreamTrack[]> => {
    if (settings.cameraOn && !video) return (await camera(settings, audio)).getTracks();
    const staysWithoutMicrophone = sameMicrophone && !microphoneOf(on?.media);
    const sound = staysWithoutMicrophone ? [] : await voice(settings, audio);
    return video ? [video, ...sound] : sound;
  };
  try {
    return await open();
  } catch (cause) {
    // A screen can be shared without a microphone, unless one was selected.
    if (!on && !settings.cameraOn && settings.microphone === "") return [];
    const previous = on?.media.getTracks().filter(isDevice) ?? [];
    const replaced = previous.filter((each) => each.readyState === "live" && each !== video && each !== audio);
    if (replaced.length === 0 || !BUSY.includes(nameOf(cause))) throw cause;
    for (const each of replaced) each.stop();
    return open();
  }
}

/** The settings for the camera on the other side. Cameras that do not report a side are taken in turn. */
export async function flipped({ facingMode, deviceId }: MediaTrackSettings): Promise<Partial<CaptureSettings>> {
  if (facingMode) return { camera: "", facing: facingMode === "user" ? "environment" : "user" };
  const { cameras } = await devices();
  return { camera: cameras[(cameras.findIndex(({ id }) => id === deviceId) + 1) % cameras.length]?.id ?? "" };
}

function sameCamera(settings: CaptureSettings, on: CaptureSettings): boolean {
  return settings.cameraOn && settings.camera === on.camera && settings.facing === on.facing;
}

function ifLive(track: MediaStreamTrack | undefined): MediaStreamTrack | undefined {
  return track?.readyState === "live" ? track : undefined;
}

async function voice({ microphone }: CaptureSettings, on: MediaStreamTrack | undefined): Promise<MediaStreamTrack[]> {
  if (on) return [on];
  return (await navigator.mediaDevices.getUserMedia({ audio: soundOf(microphone) })).getAudioTracks();
}

function soundOf(microphone: string): MediaTrackConstraints {
  return { ...SOUND, ...(microphone === "" ? {} : { deviceId: { exact: microphone } }) };
}

async function camera(settings: CaptureSettings, sound: MediaStreamTrack | undefined): Promise<MediaStream> {
  const video = size("camera", settings.quality);
  if (settings.camera !== "") video.deviceId = { exact: settings.camera };
  else if (settings.facing) video.facingMode = { exact: settings.facing };
  const get = (audio: MediaTrackConstraints | false) => navigator.mediaDevices.getUserMedia({ video, audio });
  if (sound) return new MediaStream([...(await get(false)).getTracks(), sound]);
  try {
    return await get(soundOf(settings.microphone));
  } catch (cause) {
    // Without a microphone, capture video only.
    if (nameOf(cause) === "NotFoundError") return await get(false);
    throw cause;
  }
}

/** The screen that is being shared, or else a new one. It comes with its own audio, if it has any. */
async function screen({ quality }: CaptureSettings, on: On | undefined): Promise<MediaStreamTrack[]> {
  if (on?.settings.screenOn) return on.media.getTracks().filter(isScreen);
  if (!canShareScreen()) throw new Problem(0, "no-screen", studio.problems.cannotShare);
  try {
    const media = await navigator.mediaDevices.getDisplayMedia({ video: size("screen", quality), audio: SCREEN_SOUND });
    markAsScreen(media);
    return media.getTracks();
  } catch (cause) {
    // Browsers also report this when the user dismisses the picker.
    const dismissed = nameOf(cause) === "NotAllowedError";
    throw new Problem(0, "no-screen", dismissed ? studio.problems.noScreen : studio.problems.notShared(String(cause)));
  }
}

function problemOf(cause: unknown): Problem {
  const name = nameOf(cause);
  const known: Record<string, string> = studio.problems.devices;
  return new Problem(
    0,
    name === "NotAllowedError" ? BLOCKED : "camera",
    known[name] ?? studio.problems.notStarted(String(cause)),
  );
}

function nameOf(cause: unknown): string {
  return cause instanceof DOMException || cause instanceof Error ? cause.name : "";
}

/** The available devices. They have labels only after the user has granted camera access. */
export async function devices(): Promise<{ cameras: Device[]; microphones: Device[] }> {
  const all = (await navigator.mediaDevices?.enumerateDevices?.()) ?? [];
  const of = (kind: MediaDeviceKind, name: string): Device[] =>
    all
      .filter((device) => device.kind === kind && device.deviceId !== "")
      .map(({ deviceId, label }, index) => ({ id: deviceId, label: label || `${name} ${index + 1}` }));
  return { cameras: of("videoinput", studio.live.camera), microphones: of("audioinput", studio.live.microphone) };
}

/** Stops all tracks except those that `kept` also uses. */
export function stopAll(media: MediaStream | undefined, kept?: MediaStream): void {
  for (const each of media?.getTracks() ?? []) if (!kept?.getTracks().includes(each)) each.stop();
}

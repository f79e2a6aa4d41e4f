/** Cameras, microphones and screens of this machine. */
import { Problem } from "../../../rtc/src/problem";
import { studio } from "../../text/studio";
import { markScreenSound, microphoneOf, screenSoundOf } from "./sound";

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

export type Source = "camera" | "screen";

export interface CaptureSettings {
  source: Source;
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

/** The video constraints. */
export function size({ source, quality }: CaptureSettings): MediaTrackConstraints {
  return {
    height: { ideal: quality.height },
    frameRate: { ideal: 30, max: 30 },
    ...(source === "camera" ? { aspectRatio: { ideal: 16 / 9 } } : {}),
  };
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
  const video = on && sameVideo(settings, on.settings) ? ifLive(on.media.getVideoTracks()[0]) : undefined;
  const audio = on && settings.microphone === on.settings.microphone ? ifLive(microphoneOf(on.media)) : undefined;
  const screenSound = on && ifLive(screenSoundOf(on.media));
  const open = async (): Promise<MediaStream> => {
    if (video)
      return new MediaStream([video, ...(await voice(settings, audio)), ...(screenSound ? [screenSound] : [])]);
    return settings.source === "screen" ? screen(settings, audio) : camera(settings, audio);
  };
  try {
    return await open().catch((cause) => {
      const cameras = settings.source === "camera" && on?.settings.source === "camera" ? on.media.getTracks() : [];
      const replaced = cameras.filter((each) => each.readyState === "live" && each !== video && each !== audio);
      if (replaced.length === 0 || !BUSY.includes(nameOf(cause))) throw cause;
      for (const each of replaced) each.stop();
      return open();
    });
  } catch (cause) {
    throw problemOf(cause, settings.source);
  }
}

/** The settings for the camera on the other side. Cameras that do not report a side are taken in turn. */
export async function flipped({ facingMode, deviceId }: MediaTrackSettings): Promise<Partial<CaptureSettings>> {
  if (facingMode) return { camera: "", facing: facingMode === "user" ? "environment" : "user" };
  const { cameras } = await devices();
  return { camera: cameras[(cameras.findIndex(({ id }) => id === deviceId) + 1) % cameras.length]?.id ?? "" };
}

function sameVideo(settings: CaptureSettings, on: CaptureSettings): boolean {
  if (settings.source !== on.source) return false;
  if (settings.source === "screen") return true;
  return settings.camera === on.camera && settings.facing === on.facing;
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
  const video = size(settings);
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

/** Captures a screen. It comes with its own audio, if it has any, and with the microphone. */
async function screen(settings: CaptureSettings, sound: MediaStreamTrack | undefined): Promise<MediaStream> {
  if (!canShareScreen()) throw new Problem(0, "no-screen", studio.problems.cannotShare);
  const media = await navigator.mediaDevices.getDisplayMedia({ video: size(settings), audio: true });
  markScreenSound(media);
  try {
    for (const each of await voice(settings, sound)) media.addTrack(each);
  } catch (cause) {
    // A screen can be shared without a microphone, unless one was selected.
    if (settings.microphone !== "") {
      stopAll(media);
      throw cause;
    }
  }
  return media;
}

function problemOf(cause: unknown, source: Source): Problem {
  if (cause instanceof Problem) return cause;
  const name = nameOf(cause);
  // Browsers also report this when the user dismisses the picker.
  if (source === "screen" && name === "NotAllowedError") return new Problem(0, "no-screen", studio.problems.noScreen);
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

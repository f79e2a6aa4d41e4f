/** A capture has up to four tracks: the camera, the microphone, and a shared screen's video and audio. */

/** No standard property tells a screen from a device in every browser. */
const screenTracks = new WeakSet<MediaStreamTrack>();

export function markAsScreen(display: MediaStream): void {
  for (const track of display.getTracks()) screenTracks.add(track);
}

export const isScreen = (track: MediaStreamTrack): boolean => screenTracks.has(track);
export const isDevice = (track: MediaStreamTrack): boolean => !isScreen(track);
export const hasEnded = (track: MediaStreamTrack): boolean => track.readyState === "ended";

type Finder = (media: MediaStream | undefined) => MediaStreamTrack | undefined;

export const cameraOf: Finder = (media) => media?.getVideoTracks().find(isDevice);
export const microphoneOf: Finder = (media) => media?.getAudioTracks().find(isDevice);
export const screenOf: Finder = (media) => media?.getVideoTracks().find(isScreen);
export const screenSoundOf: Finder = (media) => media?.getAudioTracks().find(isScreen);

/** The track that Mute and the level meter apply to. */
export const mainSoundOf: Finder = (media) => microphoneOf(media) ?? screenSoundOf(media);

/** Muted audio and a hidden camera stay that way when their device is replaced. */
export function keepMuted(before: MediaStream | undefined, next: MediaStream): void {
  const camera = cameraOf(next);
  if (camera) camera.enabled = cameraOf(before)?.enabled !== false;
  const isMuted = mainSoundOf(before)?.enabled === false;
  for (const track of next.getAudioTracks()) track.enabled = !(isMuted && track === mainSoundOf(next));
}

/** A capture has up to two audio tracks: the microphone and a shared screen's own. A session sends only one. */

/** No standard property tells the two apart in every browser. */
const screenSounds = new WeakSet<MediaStreamTrack>();

export function markScreenSound(display: MediaStream): void {
  for (const track of display.getAudioTracks()) screenSounds.add(track);
}

export const screenSoundOf = (media: MediaStream): MediaStreamTrack | undefined =>
  media.getAudioTracks().find((track) => screenSounds.has(track));

export const microphoneOf = (media: MediaStream): MediaStreamTrack | undefined =>
  media.getAudioTracks().find((track) => !screenSounds.has(track));

/** The track that Mute and the level meter apply to. */
export const mainSoundOf = (media: MediaStream): MediaStreamTrack | undefined =>
  microphoneOf(media) ?? screenSoundOf(media);

export interface Mix {
  /** Has at most one audio track. */
  media: MediaStream;
  /** Leaves the captured tracks running. */
  close(): void;
}

/** What to publish of a capture. A disabled track is silent in the mix. */
export function mix(captured: MediaStream): Mix {
  const sounds = captured.getAudioTracks();
  if (sounds.length < 2) return { media: captured, close: () => undefined };
  const context = new AudioContext();
  const destination = context.createMediaStreamDestination();
  for (const sound of sounds) context.createMediaStreamSource(new MediaStream([sound])).connect(destination);
  return {
    media: new MediaStream([...captured.getVideoTracks(), ...destination.stream.getAudioTracks()]),
    close: () => void context.close(),
  };
}

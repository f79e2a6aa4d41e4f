/** Turns a capture into what a session sends: one video track, and at most one audio track. */
import { Compositor } from "./compositor";
import type { CaptureSettings } from "./devices";
import { frameSize } from "./layout";
import { cameraOf, screenOf } from "./tracks";

interface AudioMix {
  inputs: MediaStreamTrack[];
  context: AudioContext;
  output: MediaStream;
}

/** A disabled track is silent in the mix. */
function mixAudio(inputs: MediaStreamTrack[]): AudioMix {
  const context = new AudioContext();
  const destination = context.createMediaStreamDestination();
  for (const input of inputs) context.createMediaStreamSource(new MediaStream([input])).connect(destination);
  return { inputs, context, output: destination.stream };
}

export class Mixer {
  #audio: AudioMix | undefined;
  #compositor: Compositor | undefined;

  /** `onFailure`: the browser cannot draw the screen. */
  constructor(private readonly onFailure: () => void) {}

  /** Returns what to publish from now on. */
  update(captured: MediaStream, { layout, quality }: CaptureSettings): MediaStream {
    const camera = cameraOf(captured);
    const screen = screenOf(captured);
    if (camera && !screen) {
      this.close();
      return captured;
    }
    this.#compositor ??= new Compositor(this.onFailure);
    this.#compositor.show({ layout, camera, screen, frame: frameSize(quality.height) });
    const video = layout === "camera" && camera ? camera : this.#compositor.track;
    return new MediaStream([video, ...this.#mix(captured.getAudioTracks())]);
  }

  /** Leaves the captured tracks running. */
  close(): void {
    this.#closeAudio();
    this.#compositor?.close();
    this.#compositor = undefined;
  }

  /** Keeps a mix whose inputs are the same, so that a change of layout is inaudible. */
  #mix(inputs: MediaStreamTrack[]): MediaStreamTrack[] {
    if (this.#audio?.inputs.some((input) => !inputs.includes(input))) this.#closeAudio();
    if (inputs.length < 2) return inputs;
    this.#audio ??= mixAudio(inputs);
    return this.#audio.output.getAudioTracks();
  }

  #closeAudio(): void {
    void this.#audio?.context.close();
    this.#audio = undefined;
  }
}

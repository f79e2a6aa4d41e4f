/**
 * Draws a shared screen, and the camera over it, into a video track of constant size and frame rate. A screen by itself
 * delivers few frames while a slide stands still. It uses a canvas because Firefox has no `MediaStreamTrackProcessor`.
 */
import { type Box, centred, FRAME_RATE, inCorner, type Layout, type Size } from "./layout";
import { startTicker } from "./ticker";
import { hasEnded } from "./tracks";

interface Composition {
  layout: Layout;
  frame: Size;
  camera: MediaStreamTrack | undefined;
  screen: MediaStreamTrack | undefined;
}

/** A minimised window delivers no frame, and must not hold up the switch. */
const FIRST_FRAME_TIMEOUT_MS = 2_000;

const videos = new WeakMap<MediaStreamTrack, HTMLVideoElement>();

function videoOf(track: MediaStreamTrack): HTMLVideoElement {
  const video = videos.get(track) ?? Object.assign(document.createElement("video"), { muted: true, playsInline: true });
  video.srcObject ??= new MediaStream([track]);
  videos.set(track, video);
  return video;
}

/** Waits for the first frame of each track, so that a composition of them does not start black. */
export async function preload(tracks: MediaStreamTrack[]): Promise<void> {
  await Promise.race([
    // A video that cannot play is reported when it is drawn.
    Promise.allSettled(tracks.map((track) => videoOf(track).play())),
    new Promise((resolve) => setTimeout(resolve, FIRST_FRAME_TIMEOUT_MS)),
  ]);
}

/** One source of the picture. */
class Layer {
  #track: MediaStreamTrack | undefined;

  constructor(
    private readonly place: (source: Size, frame: Size) => Box,
    private readonly onFailure: () => void,
  ) {}

  attach(track: MediaStreamTrack | undefined): void {
    if (track === this.#track) return;
    if (this.#track) videoOf(this.#track).srcObject = null;
    this.#track = track;
  }

  draw(context: CanvasRenderingContext2D): void {
    if (!this.#track?.enabled || hasEnded(this.#track)) return;
    const video = videoOf(this.#track);
    // Checked for each frame, because Safari can pause the videos of a hidden page.
    if (video.paused) this.#play(video);
    if (video.readyState < video.HAVE_CURRENT_DATA) return;
    const box = this.place({ width: video.videoWidth, height: video.videoHeight }, context.canvas);
    context.drawImage(video, box.x, box.y, box.width, box.height);
  }

  #play(video: HTMLVideoElement): void {
    video.play().catch((cause: DOMException) => {
      // Attaching another track aborts the request.
      if (cause.name !== "AbortError") this.onFailure();
    });
  }
}

export class Compositor {
  readonly track: MediaStreamTrack;
  #context = document.createElement("canvas").getContext("2d", { alpha: false }) as CanvasRenderingContext2D;
  #layout: Layout = "screen";
  #screen: Layer;
  #camera: Layer;
  #stopTicker: () => void;

  constructor(onFailure: () => void) {
    this.#screen = new Layer(centred, onFailure);
    this.#camera = new Layer(inCorner, onFailure);
    this.#stopTicker = startTicker(1_000 / FRAME_RATE, () => this.#draw(), onFailure);
    this.track = this.#context.canvas.captureStream().getVideoTracks()[0] as MediaStreamTrack;
    // An encoder that is short of bandwidth or CPU then drops frames instead of shrinking the text.
    this.track.contentHint = "detail";
  }

  show({ layout, frame, camera, screen }: Composition): void {
    const { canvas } = this.#context;
    if (canvas.height !== frame.height) Object.assign(canvas, frame);
    this.#layout = layout;
    this.#screen.attach(screen);
    this.#camera.attach(camera);
    this.#draw();
  }

  close(): void {
    this.#stopTicker();
    this.#screen.attach(undefined);
    this.#camera.attach(undefined);
    this.track.stop();
  }

  #draw(): void {
    // The camera's own track is sent then.
    if (this.#layout === "camera") return;
    const context = this.#context;
    context.fillRect(0, 0, context.canvas.width, context.canvas.height);
    this.#screen.draw(context);
    if (this.#layout === "corner") this.#camera.draw(context);
  }
}

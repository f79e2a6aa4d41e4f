/** Turns a live stream's cues into captions and `cue` events of the video element. Its state outlasts sessions and changes of protocol. */
import type { Cue, DueCue } from "../../rtc/src/cue";
import { CueFilter, seiTap } from "../../rtc/src/cues";
import type { Tap } from "../../rtc/src/whep";
import { removeCaptions, showCaption } from "./caption-tracks";
import type { CaptionDecoder } from "./captions";

export { frameReader } from "../../rtc/src/encoded-frames";

const elements = new WeakMap<HTMLVideoElement, LiveCues>();

export const emitCue = (video: HTMLVideoElement, cue: Cue): void =>
  void video.dispatchEvent(new CustomEvent("cue", { detail: { ...cue } }));

class LiveCues {
  /** When a session last reported, by `performance.now()`. `undefined` until the stream has had a cue. */
  activeAt: number | undefined;
  #filter: CueFilter | undefined;
  /** When each language's caption ends, by `performance.now()`. */
  readonly #ends = new Map<string, number>();

  constructor(private readonly video: HTMLVideoElement) {}

  start(): (due: DueCue[]) => void {
    this.#filter ??= new CueFilter();
    // Unlike a timer, this keeps the caption of a paused video.
    this.video.addEventListener("timeupdate", this.#expire);
    return (due) => {
      if (due.length > 0 || this.activeAt) this.activeAt = performance.now();
      for (const { cue, ageMs } of this.#filter?.accept(due) ?? []) {
        if (cue.kind === "caption") this.#show(cue.language ?? "und", cue.data, cue.duration_ms - ageMs);
        emitCue(this.video, cue);
      }
    };
  }

  stop(): void {
    this.#filter = this.activeAt = undefined;
    this.video.removeEventListener("timeupdate", this.#expire);
    for (const language of this.#ends.keys()) removeCaptions(this.video, language);
  }

  #show(language: string, text: string, remainingMs: number): void {
    this.#ends.set(language, performance.now() + remainingMs);
    showCaption(this.video, language, remainingMs > 0 ? text : "");
  }

  #expire = (): void => {
    for (const [language, end] of this.#ends) if (end <= performance.now()) showCaption(this.video, language, "");
  };
}

/** Returns the function to which a live session passes cues when they are due. */
export function startLiveCues(video: HTMLVideoElement): (due: DueCue[]) => void {
  const cues = elements.get(video) ?? new LiveCues(video);
  elements.set(video, cues);
  return cues.start();
}

/** Since when a new session may have missed cues. */
export const cuesMissedSince = (video: HTMLVideoElement): number | undefined => elements.get(video)?.activeAt;

/** Clears the live captions and forgets past cues. Call this when a recording takes over the element. */
export const stopLiveCues = (video: HTMLVideoElement): void => elements.get(video)?.stop();

/** Handles the cues and CEA-608 captions of WebRTC sessions until `signal` is aborted. */
export function webrtcTap(video: HTMLVideoElement, signal: AbortSignal): Promise<Tap | undefined> | undefined {
  if (signal.aborted) return undefined;
  const deliver = startLiveCues(video);
  let decoder: Promise<CaptionDecoder> | undefined;
  // The data is already due, so the decoder's clock only has to keep it in order.
  let ticks = 0;
  return seiTap(video, ({ cues, closedCaptions }) => {
    deliver(cues);
    if (closedCaptions.length === 0) return;
    decoder ??= import("./captions").then(({ showClosedCaptions }) =>
      showClosedCaptions(video, () => ++ticks / 1000, signal),
    );
    void decoder.then((loaded) => {
      loaded.add(closedCaptions.map((bytes) => ({ pts: (ticks + 1) / 1000, bytes })));
      ticks++;
    });
  });
}

/**
 * Shows channel CC1 of the CEA-608 captions in the video, for HLS and WebRTC. They are decoded as they fall due: the decoder of hls.js resets
 * at every LL-HLS part, and emits a caption only once it has ended, which is too late with a second of buffer.
 */
import { type CaptionScreen, Cta608Parser } from "@svta/cml-608";
import { CC1, removeCaptions, showCaption } from "./caption-tracks";

/** Frames with caption data that are kept: over five minutes, which is more than the player buffers. */
const FRAMES_MAX = 10_000;
/** After a seek, this much earlier data rebuilds the screen. */
const LOOKBACK_S = 15;
/** `cc_valid` with `cc_type` 0 (ATSC A/53, `cc_data`). */
const FIELD_1 = 0b100;

/** The byte pairs of the first field, without padding. */
function pairs(data: Uint8Array): number[] {
  const found: number[] = [];
  for (let at = 2; at + 3 <= data.length; at += 3) {
    const [flags = 0, first = 0, second = 0] = data.subarray(at, at + 3);
    if ((flags & 0b111) === FIELD_1 && (first | second) & 0x7f) found.push(first, second);
  }
  return found;
}

export class CaptionDecoder {
  /** By presentation time in milliseconds. */
  #frames = new Map<number, number[]>();
  #position = Number.NEGATIVE_INFINITY;
  #text = "";
  #parser = new Cta608Parser(
    1,
    {
      newCue: (_start: number, _end: number, screen: CaptionScreen) => {
        this.#text = screen.getDisplayText();
      },
    },
    null,
  );

  get isEmpty(): boolean {
    return this.#frames.size === 0;
  }

  /** Takes the SEI messages of a segment or part. They may be out of order, or loaded a second time. */
  add(samples: readonly { pts: number; bytes?: Uint8Array }[]): void {
    const added = new Map<number, number[]>();
    for (const { pts, bytes } of samples) {
      const ms = Math.round(pts * 1000);
      const data = bytes ? pairs(bytes) : [];
      if (data.length > 0) added.set(ms, [...(added.get(ms) ?? []), ...data]);
    }
    for (const [ms, data] of added) this.#frames.set(ms, data);
    for (const ms of this.#frames.keys()) {
      if (this.#frames.size <= FRAMES_MAX) break;
      this.#frames.delete(ms);
    }
  }

  textAt(seconds: number): string {
    if (seconds < this.#position || seconds - this.#position > LOOKBACK_S) {
      this.#parser.reset();
      this.#position = seconds - LOOKBACK_S;
    }
    const due = [...this.#frames].filter(([ms]) => ms > this.#position * 1000 && ms <= seconds * 1000);
    for (const [ms, data] of due.sort(([a], [b]) => a - b)) {
      try {
        this.#parser.addData(ms / 1000, data);
      } catch {
        // Damaged data can move the parser's cursor off its screen.
        this.#parser.reset();
      }
    }
    this.#position = seconds;
    this.#text = "";
    this.#parser.cueSplitAtTime(seconds);
    return this.#text;
  }
}

/**
 * Shows what the returned decoder gets, until `signal` is aborted.
 * `clock` is on the timeline of the samples: the playhead in seconds for HLS, and a counter for WebRTC.
 */
export function showClosedCaptions(video: HTMLVideoElement, clock: () => number, signal: AbortSignal): CaptionDecoder {
  const decoder = new CaptionDecoder();
  const update = (): void => {
    if (!decoder.isEmpty && !video.seeking) showCaption(video, CC1, decoder.textAt(clock()));
  };
  video.addEventListener("timeupdate", update, { signal });
  signal.addEventListener("abort", () => removeCaptions(video, CC1));
  return decoder;
}

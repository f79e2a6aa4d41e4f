/** Reports the cues of a WebRTC session when their frames are shown. */
import { type Cue, type DueCue, parseSei, type Sei } from "./cue.js";
import { frameReader } from "./encoded-frames.js";
import type { Tap } from "./whep.js";

const RTP_TICKS_PER_MS = 90;
const POLL_INTERVAL_MS = 15;
/** Frames with SEI that wait to be shown, as during a pause. */
const PENDING_MAX = 512;
/** Covers what keyframes repeat, and the distance between WebRTC and HLS. */
const SEEN_MAX = 1_024;

/** Passes each cue of a live stream once and in order, although keyframes and new sessions repeat them. */
export class CueFilter {
  readonly #startedAt = performance.now();
  readonly #seen = new Set<string>();

  /** Also drops cues that had ended before playback was started. */
  accept(due: readonly DueCue[]): DueCue[] {
    const elapsedMs = performance.now() - this.#startedAt;
    const accepted = due.filter(({ cue, ageMs }) => {
      if (this.#seen.has(cue.id)) return false;
      this.#seen.add(cue.id);
      return ageMs <= elapsedMs + cue.duration_ms;
    });
    for (const id of this.#seen) {
      if (this.#seen.size <= SEEN_MAX) break;
      this.#seen.delete(id);
    }
    return accepted.sort((a, b) => b.ageMs - a.ageMs);
  }
}

/** Holds a receiver's SEI until its frame or a later one is shown. */
class SeiQueue {
  #pending: (Sei & { timestamp: number })[] = [];
  #started = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    readonly receiver: RTCRtpReceiver,
    readonly video: HTMLVideoElement,
    readonly onShown: (sei: Sei) => void,
  ) {}

  /** Called for every frame. That also drives the queue in a hidden tab, where timers are throttled. */
  push(timestamp: number, sei: Sei): void {
    if (sei.cues.length + sei.closedCaptions.length > 0) this.#pending.push({ ...sei, timestamp });
    if (this.#pending.length > PENDING_MAX) this.#pending.shift();
    this.#flush();
  }

  setStarted(started: boolean): void {
    this.#started = started;
    // Deferred, so that a listener does not run while the player changes its session.
    queueMicrotask(() => this.#flush());
  }

  #flush(): void {
    clearTimeout(this.#timer);
    const newest = this.#pending.at(-1);
    if (!newest || !this.#started || this.video.paused) return;
    this.#timer = setTimeout(() => this.#flush(), POLL_INTERVAL_MS);
    // Unlike `requestVideoFrameCallback`, this advances while the video is not visible.
    const source = this.receiver.getSynchronizationSources()[0];
    if (!source && this.video.videoWidth === 0) return;
    // A browser that does not report the timestamp gets cues as they arrive.
    const shown = source?.rtpTimestamp ?? newest.timestamp;
    // RTP timestamps wrap at 32 bits.
    const age = ({ timestamp }: { timestamp: number }): number => ((shown - timestamp) | 0) / RTP_TICKS_PER_MS;
    const due = this.#pending.filter((frame) => age(frame) >= 0).sort((a, b) => age(b) - age(a));
    if (due.length === 0) return;
    this.#pending = this.#pending.filter((frame) => age(frame) < 0);
    this.onShown({
      cues: due.flatMap((frame) => frame.cues.map(({ cue, ageMs }) => ({ cue, ageMs: ageMs + age(frame) }))),
      closedCaptions: due.flatMap((frame) => frame.closedCaptions),
    });
  }
}

/** `undefined` if this page cannot read encoded frames. */
export async function seiTap(video: HTMLVideoElement, onShown: (sei: Sei) => void): Promise<Tap | undefined> {
  const read = await frameReader();
  if (!read) {
    console.warn("Keystone: cues by WebRTC need RTCRtpScriptTransform, and blob: in the policy's worker-src");
    return undefined;
  }
  return (receiver) => {
    const queue = new SeiQueue(receiver, video, onShown);
    const stopReading = read(receiver, (timestamp, units) => queue.push(timestamp, parseSei(units)));
    return {
      start: () => queue.setStarted(true),
      stop() {
        stopReading();
        queue.setStarted(false);
      },
    };
  };
}

export function cueTap(video: HTMLVideoElement, onCue: (cue: Cue) => void): Promise<Tap | undefined> {
  const filter = new CueFilter();
  return seiTap(video, ({ cues }) => {
    // A listener that throws must not cost other cues, or stop the video.
    for (const { cue } of filter.accept(cues)) queueMicrotask(() => onCue(cue));
  });
}

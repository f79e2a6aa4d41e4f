/** Reads cues and CEA-608 captions from HLS segments, and reports them when the playhead reaches them. Times are in seconds. */
import type Hls from "hls.js/light";
import { after, CUE_OWNER, type Cue, type DueCue, parseEntries, parseRecord } from "../../rtc/src/cue";
import { showClosedCaptions } from "./captions";
import { cuesMissedSince, emitCue, startLiveCues } from "./live-cues";
import { missedCues } from "./missed-cues";

/** More than the player buffers. */
const CUES_MAX = 2_048;
/** The headers of an ID3 tag and of its first frame. */
const ID3_HEADER_BYTES = 20;
/** {@link CUE_OWNER}, as hls.js formats it. */
const SEI_UUID = "6b657973-746f-6e65-2e63-7565732e7631";
/** A shorter jump forward counts as playback, because hls.js seeks over holes in the buffer. */
const SEEK_MIN_S = 1;
const TIMESTAMP_PRECISION_S = 0.001;
/** A cue that is due within this time gets a timer. Later ones wait for the next `timeupdate`. */
const TIMER_MAX_S = 0.5;
const TIMER_MIN_S = 0.01;
/** Frame callbacks also stop for a video that is not rendered, so cues wait for a frame only this long. */
const FRAME_TIMEOUT_MS = 2_500;

/** A live stream reports every cue behind the playhead. A recording reports those that playback crosses, each time it does. */
export class CueSchedule {
  readonly #cues = new Map<string, { cue: Cue; time: number }>();
  #position = Number.NEGATIVE_INFINITY;

  constructor(private readonly isLive: boolean) {}

  add(cue: Cue, time: number): void {
    this.#cues.delete(cue.id);
    this.#cues.set(cue.id, { cue, time });
    const [oldest = ""] = this.#cues.keys();
    if (this.#cues.size > CUES_MAX) this.#cues.delete(oldest);
  }

  seek(time: number): void {
    const distance = time - this.#position;
    if (!this.isLive && (distance < 0 || distance >= SEEK_MIN_S)) this.#position = time - TIMESTAMP_PRECISION_S;
  }

  /** Returns the cues that have become due, and the time of the next. */
  advance(now: number): { due: DueCue[]; next: number } {
    const ahead = [...this.#cues.values()].filter(({ time }) => time > this.#position).sort((a, b) => a.time - b.time);
    const due = ahead.filter(({ time }) => time <= now).map(({ cue, time }) => ({ cue, ageMs: 1000 * (now - time) }));
    if (this.isLive) for (const { cue } of due) this.#cues.delete(cue.id);
    else this.#position = Math.max(this.#position, now);
    return { due, next: ahead[due.length]?.time ?? Number.POSITIVE_INFINITY };
  }
}

/** Returns a clock that stops with the video. `currentTime` follows the audio, and runs on while the video waits for a keyframe. */
export function frameClock(video: HTMLVideoElement, onFrame: () => void, signal: AbortSignal): () => number {
  let frame = { time: 0, expiresAt: 0 };
  const request = (): unknown =>
    video.requestVideoFrameCallback?.((_, { mediaTime }) => {
      if (signal.aborted) return;
      frame = { time: mediaTime + TIMESTAMP_PRECISION_S, expiresAt: performance.now() + FRAME_TIMEOUT_MS };
      request();
      onFrame();
    });
  request();
  const forget = (): void => {
    frame.expiresAt = 0;
  };
  for (const type of ["seeking", "seeked"]) video.addEventListener(type, forget, { signal });
  return () => (performance.now() < frame.expiresAt && !document.hidden ? frame.time : video.currentTime);
}

type Add = (cue: Cue | undefined, time: number) => void;

/** Reports the cues of one session; without `hls`, of native playback. Returns a function that stops it. */
export function followCues(video: HTMLVideoElement, hls: Hls | undefined, source: "live" | "recording"): () => void {
  const stopped = new AbortController();
  const { signal } = stopped;
  const schedule = new CueSchedule(source === "live");
  const deliverLive = source === "live" && startLiveCues(video);
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isCatchingUp = false;
  /** Started by the first cue. */
  let clock: (() => number) | undefined;
  const update = (): void => {
    clearTimeout(timer);
    if (signal.aborted || isCatchingUp || video.seeking || video.readyState < video.HAVE_CURRENT_DATA) return;
    const { due, next } = schedule.advance(clock?.() ?? video.currentTime);
    const delay = (next - video.currentTime) / video.playbackRate;
    if (delay < TIMER_MAX_S && !video.paused) timer = setTimeout(update, 1000 * Math.max(delay, TIMER_MIN_S));
    if (deliverLive) deliverLive(due);
    else for (const { cue } of due) emitCue(video, cue);
  };
  const add: Add = (cue, time) => {
    if (!cue) return;
    schedule.add(cue, time);
    clock ??= frameClock(video, update, signal);
    queueMicrotask(update);
  };
  if (hls) readSegments(hls, video, add, signal);
  else readMetadataTracks(video, add, signal);
  const missedSince = cuesMissedSince(video);
  hls?.on((hls.constructor as typeof Hls).Events.FRAG_LOADING, async function catchUp(event, { frag }) {
    if (!missedSince || frag.sn === "initSegment" || !hls.latestLevelDetails) return;
    hls.off(event, catchUp);
    isCatchingUp = true;
    const duration = (performance.now() - missedSince) / 1000;
    for (const { cue, time } of await missedCues(hls.latestLevelDetails, frag.start, duration)) add(cue, time);
    isCatchingUp = false;
  });
  // `timeupdate` is too coarse by itself, but unlike timers it is not throttled in a hidden tab.
  for (const type of ["timeupdate", "playing", "ratechange"]) video.addEventListener(type, update, { signal });
  video.addEventListener("seeking", () => schedule.seek(video.currentTime), { signal });
  return () => stopped.abort();
}

/** Fragmented MP4 has cues in ID3 tags, and MPEG-TS in SEI. */
function readSegments(hls: Hls, video: HTMLVideoElement, add: Add, signal: AbortSignal): void {
  const { Events } = hls.constructor as typeof Hls;
  const closedCaptions = showClosedCaptions(video, () => video.currentTime, signal);
  hls.on(Events.FRAG_PARSING_METADATA, (_, { samples }) => {
    for (const { data, pts } of samples) {
      const record = after(data.subarray(ID3_HEADER_BYTES), `${CUE_OWNER}\0`);
      if (record) add(parseRecord(record).cue, pts);
    }
  });
  hls.on(Events.FRAG_PARSING_USERDATA, (_, { samples }) => {
    closedCaptions.add(samples);
    for (const { uuid, userDataBytes, pts } of samples) {
      if (uuid !== SEI_UUID || !userDataBytes) continue;
      for (const { cue, ageMs } of parseEntries(userDataBytes)) add(cue, pts - ageMs / 1000);
    }
  });
}

/** WebKit's cue for an ID3 frame. */
type DataCue = TextTrackCue & { value?: { info?: string; data: ArrayBuffer } };

function readMetadataTracks(video: HTMLVideoElement, add: Add, signal: AbortSignal): void {
  const known = new WeakSet<DataCue>();
  const onTrack = ({ track }: TrackEvent): void => {
    if (track?.kind !== "metadata") return;
    track.mode = "hidden";
    const read = (): void => {
      for (const frame of Array.from<DataCue>(track.cues ?? [])) {
        if (known.has(frame)) continue;
        known.add(frame);
        if (frame.value?.info === CUE_OWNER) add(parseRecord(new Uint8Array(frame.value.data)).cue, frame.startTime);
      }
    };
    track.addEventListener("cuechange", read, { signal });
  };
  video.textTracks.addEventListener("addtrack", onTrack, { signal });
}

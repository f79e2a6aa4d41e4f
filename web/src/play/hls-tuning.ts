/** How hls.js plays live streams. Benchmarks load this file on its own, so it imports types only. Times are in seconds. */
import type Hls from "hls.js/light";
import type { HlsConfig, LevelDetails, LoadPolicy } from "hls.js/light";

/** Retries quickly, also after connection errors: the next request may reach another edge. */
const LOAD_POLICY: LoadPolicy = {
  default: {
    maxTimeToFirstByteMs: 10_000,
    maxLoadTimeMs: 30_000,
    timeoutRetry: { maxNumRetry: 4, retryDelayMs: 0, maxRetryDelayMs: 0 },
    errorRetry: {
      maxNumRetry: 8,
      retryDelayMs: 100,
      maxRetryDelayMs: 1_000,
      shouldRetry: (config, count, _timeout, response, retry) =>
        retry || (response?.code === 0 && count < (config?.maxNumRetry ?? 0)),
    },
  },
};

/** Playback starts at the playlist's PART-HOLD-BACK. The catch-up of hls.js stays off, because it has no hysteresis; see `holdLatency`. */
export const LIVE_CONFIG: Partial<HlsConfig> = {
  enableWorker: false,
  backBufferLength: 10,
  liveSyncOnStallIncrease: 0,
  playlistLoadPolicy: LOAD_POLICY,
  fragLoadPolicy: LOAD_POLICY,
};

const SAMPLE_INTERVAL_MS = 100;
const CATCH_UP_RATE = 1.1;
/** Unused buffer above which playback speeds up, and above which it skips ahead. */
const CATCH_UP_THRESHOLD = 0.2;
const SKIP_THRESHOLD = 1.5;
/** The skip threshold where the rate must not change, and just after joining, when a skip does not yet disturb. */
const LOW_SKIP_THRESHOLD = 0.6;
const JOIN_PERIOD = 6;
/** The distance of a seek that only ends a stall. */
const RESUME_SKIP = 0.001;
/** Buffer counts as unused after this long. Each stall doubles the time, so unsteady connections keep their larger buffer. */
const OBSERVATION_MIN = 2;
const OBSERVATION_MAX = 60;
/** Stalls are forgotten when the buffer has not run low for this long. */
const STALL_MEMORY = 90;

/** A pushed part crosses the network once, and a requested one three times, so less jitter has to be covered. */
const PUSHED_BUFFER_SAVING = 0.1;
const PUSHED_CATCH_UP_THRESHOLD = 0.07;

type Delivery = "requested" | "pushed";
type Targets = Pick<LevelDetails, "partHoldBack" | "partTarget" | "targetduration">;

/** Distance from the live edge. Without parts: one target duration until the next segment is complete, and one until a reload shows it. */
export const holdBack = ({ partHoldBack, targetduration }: Targets): number => partHoldBack || 2 * targetduration;

/** Removes latency that the connection has not needed, judged by the lowest recent buffer level. */
export class Pacer {
  #levels: { at: number; buffered: number }[] = [];
  #observation = OBSERVATION_MIN;
  #drainedAt = 0;
  #joinedAt = Number.NEGATIVE_INFINITY;
  #rate = 1;
  readonly #steady: boolean;

  /** A `steady` pacer only skips, and never changes the rate. */
  constructor(steady = false) {
    this.#steady = steady;
  }

  joined(now: number): void {
    this.#joinedAt = now;
  }

  stalled(now: number): void {
    this.#observation = Math.min(2 * this.#observation, OBSERVATION_MAX);
    this.#drainedAt = now;
  }

  /** Takes the media buffered ahead of the playhead. Returns the playback rate, and how far to skip. */
  sample(
    now: number,
    buffered: number,
    targets: Targets,
    delivery: Delivery = "requested",
  ): { rate: number; skip: number } {
    const step = targets.partTarget || targets.targetduration;
    if (buffered < CATCH_UP_THRESHOLD) this.#drainedAt = now;
    if (now - this.#drainedAt > STALL_MEMORY) this.#observation = OBSERVATION_MIN;
    const since = now - Math.max(this.#observation, 2 * step);
    this.#levels = [...this.#levels.filter(({ at }) => at > since), { at: now, buffered }];
    const isTight = delivery === "pushed" && this.#observation === OBSERVATION_MIN;
    const needed = holdBack(targets) - step - (isTight ? PUSHED_BUFFER_SAVING : 0);
    const tolerated = isTight ? Math.max(PUSHED_CATCH_UP_THRESHOLD, step / 3) : Math.max(CATCH_UP_THRESHOLD, step / 2);
    const unused = Math.min(...this.#levels.map((level) => level.buffered)) - needed;
    const prefersSkipping = this.#steady || now - this.#joinedAt < JOIN_PERIOD;
    const skip = unused > Math.max(prefersSkipping ? LOW_SKIP_THRESHOLD : SKIP_THRESHOLD, step) ? unused : 0;
    if (skip > 0 || unused <= 0 || this.#steady) this.#rate = 1;
    else if (unused > tolerated) this.#rate = CATCH_UP_RATE;
    return { rate: this.#rate, skip };
  }
}

/**
 * The rates of successive shifts, each for one sample. They differ because the change of rate adds a delay of its own, and the sum may be a
 * whole frame. Faster ones would use up the buffer of a device that keeps dropping frames.
 */
const PHASE_SHIFT_RATES = [0.97, 0.95, 0.93];
/** No shift helps an overloaded device, so it gets only that many in this time. */
const PHASE_SHIFTS_PERIOD = 60;
/** A bad phase drops frames in this many of the recent samples, while a hiccup drops all of its frames at once. */
const DROPPING_SAMPLES_MIN = 3;
const RECENT_SAMPLES = 5;

/**
 * Chromium may paint only as often as the video has frames. If they fall due just as it paints, their rounding to milliseconds in RTMP makes
 * it drop every third one, until the clocks of audio and display have drifted apart. A slight delay ends that.
 */
export class PhaseShifter {
  #dropped = 0;
  #recent: boolean[] = [];
  #shiftTimes: number[] = [];

  /** Takes the element's total of dropped frames. Returns the playback rate until the next sample. */
  sample(now: number, dropped: number): number {
    this.#recent = [...this.#recent, dropped > this.#dropped].slice(-RECENT_SAMPLES);
    this.#dropped = dropped;
    const isDropping = this.#recent.filter(Boolean).length >= DROPPING_SAMPLES_MIN;
    this.#shiftTimes = this.#shiftTimes.filter((at) => now - at < PHASE_SHIFTS_PERIOD);
    const rate = PHASE_SHIFT_RATES[this.#shiftTimes.length];
    if (!isDropping || rate === undefined) return 1;
    this.#shiftTimes.push(now);
    this.#recent = [];
    return rate;
  }
}

export function bufferedAhead({ buffered, currentTime }: HTMLMediaElement): number {
  for (let index = 0; index < buffered.length; index++) {
    if (buffered.start(index) <= currentTime && currentTime < buffered.end(index))
      return buffered.end(index) - currentTime;
  }
  return 0;
}

/** How many parts make one measurement, and the share of it that is relied on. Timing such short transfers overrates the link. */
const MEASURED_PARTS = 20;
const MEASURED_SHARE = 0.5;

/** hls.js counts every transfer as at least 50 ms. The parts of a small rendition are so small that it would never step up again. */
function measureFastLinks(hls: Hls): void {
  let parts = 0;
  let bits = 0;
  let millis = 0;
  hls.on((hls.constructor as typeof Hls).Events.FRAG_LOADED, (_, { part }) => {
    if (!part) return;
    bits += 8 * part.stats.loaded;
    millis += Math.max(1, part.stats.loading.end - part.stats.loading.first);
    if (++parts < MEASURED_PARTS) return;
    const estimate = (MEASURED_SHARE * 1000 * bits) / millis;
    if (hls.loadLevel < hls.levels.length - 1 && estimate > hls.bandwidthEstimate) hls.bandwidthEstimate = estimate;
    parts = 0;
    bits = 0;
    millis = 0;
  });
}

/**
 * hls.js takes a complete segment for buffered when no more than 0.2 s of it is missing. It then never loads the last part, and stalls.
 * That happens if the playlist completes the segment while the part before it is being appended.
 */
function loadLastParts(hls: Hls): void {
  hls.on((hls.constructor as typeof Hls).Events.FRAG_PARSED, (_, { frag, part }) => {
    const parts = hls.latestLevelDetails?.partList;
    if (!part || !parts) return;
    const partial = parts.some(({ fragment, index }) => fragment.sn === frag.sn && index > part.index);
    for (const stream of Object.values(frag.elementaryStreams)) if (stream) stream.partial = partial;
  });
}

/**
 * Whether a stall goes on although there is enough to play. Each stall doubles the audio that Chromium waits for, up to 3 s, and a live stream
 * supplies that in real time. A seek resets it.
 */
export function waitsNeedlessly(video: HTMLMediaElement, targets: Targets): boolean {
  return video.readyState < video.HAVE_FUTURE_DATA && bufferedAhead(video) >= holdBack(targets);
}

/** Keeps playback near the live edge, and at the quality that the link carries, until `hls` is destroyed. */
export function holdLatency(hls: Hls, video: HTMLVideoElement, isPushed = (): boolean => false): void {
  measureFastLinks(hls);
  loadLastParts(hls);
  // Whenever the playback rate changes, Safari rebuffers, and WebKitGTK unmutes and then pauses. Both name this vendor.
  const isWebKit = navigator.vendor.startsWith("Apple");
  const pacer = new Pacer(isWebKit);
  const phase = new PhaseShifter();
  /** Loading has reached the live edge. It starts at a keyframe, which can be a whole GOP earlier. */
  let joined = false;
  let stallPosition = Number.NEGATIVE_INFINITY;
  /** Each stall gets at most one seek. */
  let mayResume = false;
  const stalled = (): void => {
    mayResume = joined && !video.seeking && !isWebKit;
    // One outage often causes several events in a row.
    if (!joined || video.seeking || video.currentTime - stallPosition < OBSERVATION_MIN) return;
    stallPosition = video.currentTime;
    pacer.stalled(performance.now() / 1000);
  };
  const timer = setInterval(() => {
    const playlist = hls.latestLevelDetails;
    if (!playlist) return;
    const playing = playlist.live && !video.paused && !video.seeking;
    const behind = playlist.edge - holdBack(playlist) - video.currentTime;
    if (!joined && playing && bufferedAhead(video) > Math.max(0, behind)) {
      joined = true;
      pacer.joined(performance.now() / 1000);
      if (behind > holdBack(playlist)) video.currentTime += behind;
    }
    if (mayResume && playing && waitsNeedlessly(video, playlist)) {
      mayResume = false;
      video.currentTime += RESUME_SKIP;
    }
    const buffered = playing ? bufferedAhead(video) : 0;
    const now = performance.now() / 1000;
    const pace = pacer.sample(now, buffered, playlist, isPushed() ? "pushed" : "requested");
    const dropped = video.getVideoPlaybackQuality?.().droppedVideoFrames ?? 0;
    // Catching up shifts the phase anyway.
    const mayShift = playing && pace.rate === 1 && !isWebKit;
    const rate = mayShift ? phase.sample(now, dropped) : pace.rate;
    if (video.playbackRate !== rate) video.playbackRate = rate;
    if (pace.skip > 0) video.currentTime += pace.skip;
  }, SAMPLE_INTERVAL_MS);
  video.addEventListener("waiting", stalled);
  hls.once((hls.constructor as typeof Hls).Events.DESTROYING, () => {
    clearInterval(timer);
    video.removeEventListener("waiting", stalled);
  });
}

/** Plays a recording by HLS, also while it grows, with the same states as the live players. Times are in seconds. */
import type Hls from "hls.js/light";
import { type Player, type PlayerState, pause } from "../../rtc/src/player";
import { Problem } from "../../rtc/src/problem";
import { common } from "../text/common";
import { decodeCaptions } from "./captions";
import { type HlsRates, look, meter } from "./hls";
import { type Feed, measureBitrate, nativeFeed } from "./hls-feed";
import { holdBack } from "./hls-tuning";
import { findKeyframe, isFragmentedMp4, startAt } from "./keyframe";
import { recordingController } from "./long-gop";
import { autoplay, setPaused } from "./pause";
import { BOUNDARY_MARGIN_S, Periods } from "./periods";
import { renewalDelay } from "./remote";
import { addressed, recordingAt } from "./urls";

/** Consecutive failures without progress before playback is given up. An unreachable server is retried without limit. */
const ATTEMPTS_MAX = 8;
const RETRY_INTERVAL_S = 2;
/** A growing MPEG-TS recording of this length without a keyframe is played anyway, for its audio. */
const KEYFRAME_TIMEOUT_S = 15;
const BUFFER_S = 60;

/** A viewer's place in a recording. The player keeps it current, so a new session continues there. */
export interface Replay {
  readonly id: string;
  /** A negative position counts from the end. */
  position: number;
  /** The recording is unfinished, and may not have a playlist yet. */
  readonly pending?: boolean;
}

interface Options {
  server?: string | undefined;
  token: () => Promise<string | undefined>;
  onState: (state: PlayerState) => void;
  onRates: (rates: HlsRates) => void;
}

export class RecordingPlayer implements Player {
  #session = new AbortController();
  #attempts = 0;
  #loaded = false;
  #periods = new Periods();

  constructor(
    private readonly video: HTMLVideoElement,
    private readonly stream: string,
    private readonly replay: Replay,
    private readonly options: Options,
  ) {
    this.#restart();
  }

  stop(): void {
    this.#session.abort();
  }

  wake(): void {}

  /** Moves to `replay.position`. */
  seek(): void {
    this.#attempts = 0;
    if (this.#loaded) this.video.currentTime = this.replay.position;
    else this.#restart();
  }

  #restart(delay = 0): void {
    this.stop();
    this.#session = new AbortController();
    this.#loaded = false;
    const { signal } = this.#session;
    this.options.onState({ state: "connecting" });
    const open = () => this.#open(signal).catch((cause) => signal.aborted || this.#fail(cause));
    const timer = setTimeout(open, delay * 1000);
    signal.addEventListener("abort", () => clearTimeout(timer));
  }

  #fail(cause?: unknown): void {
    const problem = cause instanceof Problem ? cause : new Problem(0, "player", common.recordings.failed);
    const delay = problem.status === 404 && this.replay.pending ? RETRY_INTERVAL_S : pause(problem, this.#attempts);
    if (delay !== undefined && (++this.#attempts < ATTEMPTS_MAX || problem.code === "network")) {
      this.#restart(Math.min(delay, problem.retryAfter ?? RETRY_INTERVAL_S));
      return;
    }
    this.stop();
    this.#loaded = false;
    this.options.onState({ state: "refused", problem });
  }

  async #open(signal: AbortSignal): Promise<void> {
    const { video, replay, stream, options } = this;
    const url = recordingAt({ stream, id: replay.id, server: options.server }, "m3u8", await options.token());
    const [{ default: Library }] = await Promise.all([import("hls.js/light"), look(url)]);
    if (signal.aborted) return;
    const feed = Library.isSupported() ? this.#libraryFeed(Library, url, signal) : this.#nativeFeed(url, signal);
    const read = meter(video, feed);
    const report = (): void => {
      if (!this.#loaded) return;
      const rates = read();
      if (rates.played > RETRY_INTERVAL_S) this.#attempts = 0;
      options.onRates(rates);
    };
    const timer = setInterval(report, 1000);
    signal.addEventListener("abort", () => {
      clearInterval(timer);
      feed.destroy();
    });
    const on = (event: string, listener: () => void) => video.addEventListener(event, listener, { signal });
    on("loadeddata", () => {
      this.#loaded = true;
      report();
    });
    on("timeupdate", () => {
      if (this.#loaded && video.readyState > 0) replay.position = video.currentTime;
    });
    // The end of the recording, media keys and picture-in-picture pause too.
    for (const event of ["pause", "play"]) on(event, () => video.error || setPaused(video, video.paused));
    await feed.ready;
    if (!signal.aborted) options.onState({ state: "playing" });
  }

  #nativeFeed(url: string, signal: AbortSignal): Feed {
    const { video } = this;
    const { position } = this.replay;
    const seek = (): void => {
      const end = video.seekable.length > 0 ? video.seekable.end(0) : 0;
      video.currentTime = position < 0 ? Math.max(0, end + position) : position;
    };
    video.addEventListener("loadeddata", seek, { once: true, signal });
    return nativeFeed(video, url, () => this.#fail());
  }

  #libraryFeed(Library: typeof Hls, url: string, signal: AbortSignal): Feed {
    const { video, replay } = this;
    const hls = new Library({
      enableWorker: false,
      autoStartLoad: false,
      streamController: recordingController(Library),
      backBufferLength: BUFFER_S,
      maxMaxBufferLength: BUFFER_S,
      xhrSetup: renewing(url, this.options.token),
    });
    const ready = startAt(hls, async (playlist) => {
      const { fragments, edge, live } = playlist;
      const wanted = replay.position < 0 ? edge + replay.position : replay.position;
      const target = Math.max(0, Math.min(wanted, edge - (live ? holdBack(playlist) : BOUNDARY_MARGIN_S)));
      if (isFragmentedMp4(playlist)) return target;
      const keyframe = await findKeyframe(this.#periods.around(fragments, target), target);
      const advance = (): void => {
        video.currentTime = Math.max(video.currentTime, target);
      };
      video.addEventListener("loadeddata", advance, { once: true, signal });
      return keyframe ?? (live && edge < KEYFRAME_TIMEOUT_S ? undefined : target);
    });
    const feed: Feed = { hls, ready, ended: false, bytes: 0, kbps: 0, destroy: () => hls.destroy() };
    hls.on(Library.Events.ERROR, (_, { fatal }) => fatal && this.#fail());
    // hls.js replaces its MediaSource after some errors, which pauses the element.
    hls.on(Library.Events.MEDIA_ATTACHED, () => this.#loaded && autoplay(video));
    this.#periods.confine(hls, video, (position = replay.position) => {
      if (signal.aborted) return;
      replay.position = position;
      this.#restart();
    });
    measureBitrate(hls, feed);
    decodeCaptions(hls, video);
    hls.loadSource(url);
    hls.attachMedia(video);
    return feed;
  }
}

/** Gives each reload of a growing playlist a current token. The URLs of its segments outlast the token. */
function renewing(playlist: string, ask: Options["token"]): (xhr: XMLHttpRequest, url: string) => Promise<void> {
  const { pathname, searchParams } = new URL(playlist, location.href);
  let token = searchParams.get("token") ?? undefined;
  const due = (): number => Date.now() + (renewalDelay(token, Date.now()) ?? Number.POSITIVE_INFINITY);
  let renewAt = due();
  return async (xhr, url) => {
    if (new URL(url, location.href).pathname !== pathname) return;
    if (Date.now() >= renewAt) {
      // The old token is still valid for a while.
      token = await ask().catch(() => token);
      renewAt = due();
    }
    xhr.open("GET", addressed(url, token));
  };
}

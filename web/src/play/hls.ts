/** Keeps a stream playing by HLS, with the same states as the WHEP player (`rtc/src/player.ts`). */
import { type Player, type PlayerState, pause, withJitter } from "../../rtc/src/player";
import { networkProblem, Problem, problemOf } from "../../rtc/src/problem";
import { type Rates, type Reading, rates } from "../../rtc/src/stats";
import type { RenditionInfo } from "../api/schema";
import { type Feed, loadFeed } from "./hls-feed";
import { addressed } from "./urls";
import { type Selection, Variants } from "./variants";

/** The library tries again by itself; what it reports as fatal is begun anew after this time, s. */
const AGAIN_S = 1;
/** A picture that stands still for longer is begun anew, ms: longer than a segment takes to come late. */
const STILL_MS = 12_000;
const STALL_INTERVAL_MS = 200;
const STALL_TIMEOUT_MS = 500;

/** Where there is no picture, or its frames are not counted, the time alone tells that it plays. */
export interface HlsRates extends Rates {
  /** How much was played, s. */
  played: number;
  /** The variants that can be chosen. Native playback has none. */
  renditions?: RenditionInfo[];
}

export function playHls(
  video: HTMLVideoElement,
  playlist: string,
  token: () => Promise<string | undefined>,
  tell: (state: PlayerState) => void,
  stats: (rates: HlsRates) => void,
  audioOnly: boolean,
  onStall: (stalled: boolean) => void,
  selection: () => Selection,
): Player {
  const variants = new Variants(selection);
  let stopped = false;
  let tries = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let end: (() => void) | undefined;
  let waiting = false;
  const drop = (): void => {
    end?.();
    end = undefined;
  };
  const again = (seconds: number): void => {
    timer = setTimeout(() => void start(), seconds * 1000);
  };
  const lost = (): void => {
    if (stopped || end === undefined) return;
    drop();
    tell({ state: "connecting" });
    again(Math.min(15, AGAIN_S * 2 ** Math.min(tries++, 3)));
  };
  const failed = (thrown: unknown): void => {
    if (stopped) return;
    drop();
    const problem = asWhep(thrown instanceof Problem ? thrown : new Problem(0, "player", String(thrown)));
    const seconds = pause(problem, tries++);
    if (seconds === undefined) {
      tell({ state: "refused", problem });
    } else {
      waiting = true;
      tell({ state: "waiting", problem });
      again(withJitter(seconds, problem));
    }
  };
  const start = async (): Promise<void> => {
    if (!waiting) tell({ state: "connecting" });
    timer = undefined;
    try {
      const url = addressed(playlist, await token());
      const [attach] = await Promise.all([loadFeed(), look(url)]);
      if (stopped) return;
      variants.start();
      const feed = attach(video, url, audioOnly, lost);
      end = feed.destroy;
      waiting = false;
      tell({ state: "connecting" });
      await feed.ready;
      if (end !== feed.destroy) return;
      const unfollow = followVideo(video, feed, lost, (now) => {
        if (now.played > 0) tries = 0;
        if (!feed.hls) return stats(now);
        const { renditions, reload } = variants.update(feed.hls, now.at);
        if (!reload) return stats({ ...now, renditions });
        drop();
        void start();
      });
      const unwatch = watchStalls(video, onStall);
      end = () => {
        unwatch();
        unfollow();
        feed.destroy();
      };
      tell({ state: "playing" });
    } catch (thrown) {
      failed(thrown);
    }
  };
  void start();
  return {
    stop() {
      stopped = true;
      clearTimeout(timer);
      drop();
    },
    wake() {
      // The first segment may be seconds away, so the backoff starts over.
      tries = 0;
      if (timer === undefined) return;
      clearTimeout(timer);
      void start();
    },
  };
}

/** A stream that is not live is 404 among files, where WHEP says 409: come back later. */
export function asWhep(problem: Problem): Problem {
  if (problem.code !== "stream-not-live" || problem.status !== 404) return problem;
  return new Problem(409, problem.code, problem.message, problem.retryAfter);
}

/** Asks for the playlist first: the library's own errors do not say why. By HEAD, because every GET of it is a viewer who comes. */
export async function look(url: string): Promise<void> {
  const ask = (method: string): Promise<Response> =>
    fetch(url, { method, cache: "no-store" }).catch(() => {
      throw networkProblem();
    });
  if ((await ask("HEAD")).ok) return;
  // An answer to HEAD has no body to say why.
  const answer = await ask("GET");
  if (!answer.ok) throw await problemOf(answer);
}

function seconds(ranges: TimeRanges): number {
  return Array.from({ length: ranges.length }, (_, at) => ranges.end(at) - ranges.start(at)).reduce((a, b) => a + b, 0);
}

/** Reports when playback stops and resumes, other than by pausing. Returns a function that stops watching. */
function watchStalls(video: HTMLVideoElement, onStall: (stalled: boolean) => void): () => void {
  let position = video.currentTime;
  let movedAt = performance.now();
  let stalled = false;
  const report = (next: boolean): void => {
    if (next !== stalled) onStall(next);
    stalled = next;
  };
  const timer = setInterval(() => {
    const now = performance.now();
    // hls.js nudges a starved element forward, which is not playback.
    const moved = video.currentTime !== position && video.readyState >= video.HAVE_FUTURE_DATA;
    if (moved || (video.paused && !video.ended && !stalled)) movedAt = now;
    position = video.currentTime;
    report(now - movedAt > STALL_TIMEOUT_MS);
  }, STALL_INTERVAL_MS);
  return () => {
    clearInterval(timer);
    report(false);
  };
}

/** Returns a function that reads the statistics since its previous call. */
export function meter(video: HTMLVideoElement, feed: Feed): () => HlsRates {
  let before: Reading | undefined;
  return () => {
    const now: Reading = {
      at: performance.now(),
      frames: video.getVideoPlaybackQuality?.().totalVideoFrames ?? 0,
      audioPackets: 0,
      bytes: feed.bytes,
      lost: 0,
      width: video.videoWidth,
      height: video.videoHeight,
    };
    const result = { ...rates(now, before), played: seconds(video.played), kbps: feed.kbps };
    before = now;
    return result;
  };
}

/** Reports statistics once a second, and calls `lost` when playback has stopped for good. */
function followVideo(
  video: HTMLVideoElement,
  feed: Feed,
  lost: () => void,
  tell: (rates: HlsRates) => void,
): () => void {
  const { hls } = feed;
  const read = meter(video, feed);
  let progress = { played: 0, at: performance.now() };
  const timer = setInterval(() => {
    const now = read();
    const behind = hls && Number.isFinite(hls.latency) ? Math.round(hls.latency * 1000) : undefined;
    const { played } = now;
    if (played > progress.played) progress = { played, at: now.at };
    else if (
      feed.ended ||
      video.ended ||
      (now.at - Math.max(progress.at, feed.starvedAt ?? 0) > STILL_MS && !video.paused)
    )
      return lost();
    tell(behind === undefined || behind <= 0 ? now : { ...now, latency: behind });
  }, 1000);
  return () => clearInterval(timer);
}

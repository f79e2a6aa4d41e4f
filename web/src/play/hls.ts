/** Keeps a stream playing by HLS, with the same states as the WHEP player (`rtc/src/player.ts`). */
import { type Player, type PlayerState, pause, withJitter } from "../../rtc/src/player";
import { networkProblem, Problem, problemOf } from "../../rtc/src/problem";
import { type Rates, type Reading, rates } from "../../rtc/src/stats";
import type { RenditionInfo } from "../api/schema";
import { type Feed, loadFeed } from "./hls-feed";
import { PLAYER_ID } from "./player-id";
import { withToken } from "./urls";
import { type Selection, Variants } from "./variants";

/** hls.js retries by itself. After a fatal error, the session restarts with this initial delay. */
const RESTART_DELAY_S = 1;
/** A longer freeze restarts the session. This is long enough for a segment that is merely late. */
const FREEZE_TIMEOUT_MS = 12_000;
const STALL_INTERVAL_MS = 200;
const STALL_TIMEOUT_MS = 500;

/** Without video, or where frames are not counted, only `played` shows progress. */
export interface HlsRates extends Rates {
  /** In seconds. */
  played: number;
  /** The variants that can be chosen. Native playback has none. */
  renditions?: RenditionInfo[];
}

export function playHls(
  video: HTMLVideoElement,
  playlist: string,
  token: () => Promise<string | undefined>,
  onState: (state: PlayerState) => void,
  onRates: (rates: HlsRates) => void,
  audioOnly: boolean,
  onStall: (stalled: boolean) => void,
  selection: () => Selection,
): Player {
  const variants = new Variants(selection);
  let stopped = false;
  let attempts = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let end: (() => void) | undefined;
  let waiting = false;
  const drop = (): void => {
    end?.();
    end = undefined;
  };
  const retryIn = (seconds: number): void => {
    timer = setTimeout(() => void start(), seconds * 1000);
  };
  const lost = (): void => {
    if (stopped || end === undefined) return;
    drop();
    onState({ state: "connecting" });
    retryIn(Math.min(15, RESTART_DELAY_S * 2 ** Math.min(attempts++, 3)));
  };
  const failed = (thrown: unknown): void => {
    if (stopped) return;
    drop();
    const problem = asWhep(thrown instanceof Problem ? thrown : new Problem(0, "player", String(thrown)));
    const seconds = pause(problem, attempts++);
    if (seconds === undefined) {
      onState({ state: "refused", problem });
    } else {
      waiting = true;
      onState({ state: "waiting", problem });
      retryIn(withJitter(seconds, problem));
    }
  };
  const start = async (): Promise<void> => {
    if (!waiting) onState({ state: "connecting" });
    timer = undefined;
    try {
      const shared = withToken(playlist, await token());
      const [attach, url] = await Promise.all([loadFeed(), checkPlaylist(shared)]);
      if (stopped) return;
      variants.start();
      const feed = attach(video, url, audioOnly, lost);
      end = feed.destroy;
      waiting = false;
      onState({ state: "connecting" });
      await feed.ready;
      if (end !== feed.destroy) return;
      const unfollow = followVideo(video, feed, lost, (now) => {
        if (now.played > 0) attempts = 0;
        if (!feed.hls) return onRates(now);
        const { renditions, reload } = variants.update(feed.hls, now.at);
        if (!reload) return onRates({ ...now, renditions });
        drop();
        void start();
      });
      const unwatch = watchStalls(video, onStall);
      end = () => {
        unwatch();
        unfollow();
        feed.destroy();
      };
      onState({ state: "playing" });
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
      attempts = 0;
      if (timer === undefined) return;
      clearTimeout(timer);
      void start();
    },
  };
}

/** Maps HLS's 404 for an offline stream to WHEP's 409, which is retried. */
export function asWhep(problem: Problem): Problem {
  if (problem.code !== "stream-not-live" || problem.status !== 404) return problem;
  return new Problem(409, problem.code, problem.message, problem.retryAfter);
}

/**
 * Throws the server's error, which hls.js does not report. It uses HEAD, because each GET counts as a new viewer.
 * Returns the URL to play, which includes `PLAYER_ID` unless a CDN shares the playlist.
 */
async function checkPlaylist(shared: string): Promise<string> {
  const own = `${shared}${shared.includes("?") ? "&" : "?"}${PLAYER_ID}`;
  const request = (method: string, url: string): Promise<Response> =>
    fetch(url, { method, cache: "no-store" }).catch(() => {
      throw networkProblem();
    });
  const head = await request("HEAD", shared);
  if (head.ok) return head.headers.get("cache-control")?.includes("public") ? shared : own;
  // A full stream may still have this player's seat.
  if (head.status === 429 && (await request("HEAD", own)).ok) return own;
  // A response to HEAD has no error body.
  const response = await request("GET", own);
  if (!response.ok) throw await problemOf(response);
  return own;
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

/** Reports statistics once a second, and calls `lost` when playback has stopped permanently. */
function followVideo(
  video: HTMLVideoElement,
  feed: Feed,
  lost: () => void,
  onRates: (rates: HlsRates) => void,
): () => void {
  const read = meter(video, feed);
  let progress = { played: 0, at: performance.now() };
  const timer = setInterval(() => {
    const { hls } = feed;
    const now = read();
    const latencyMs = hls && Number.isFinite(hls.latency) ? Math.round(hls.latency * 1000) : undefined;
    const { played } = now;
    if (played > progress.played) progress = { played, at: now.at };
    else if (
      feed.ended ||
      video.ended ||
      (now.at - Math.max(progress.at, feed.starvedAt ?? 0) > FREEZE_TIMEOUT_MS && !video.paused)
    )
      return lost();
    onRates(latencyMs === undefined || latencyMs <= 0 ? now : { ...now, latency: latencyMs });
  }, 1000);
  return () => clearInterval(timer);
}

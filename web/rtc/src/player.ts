/** Keeps a stream playing: starts sessions, waits for a publisher, keeps the session through an encoder's dropout, and replaces a broken one. */
import { JitterTarget, PaintPhase, SlowLink } from "./adaptation.js";
import type { Cue } from "./cue.js";
import type { Failover } from "./failover.js";
import { Flow, MEDIA_TIMEOUT_MS } from "./flow.js";
import { SILENCE_TIMEOUT_MS, whenGone } from "./link.js";
import { Problem } from "./problem.js";
import type { OpenOptions } from "./signal.js";
import { follow, type Rates } from "./stats.js";
import { type Tap, type Watching, watch } from "./whep.js";

/** Each retry waits a random extra time up to this, because all viewers of a failed edge notice it together. */
const SPREAD_MS = 300;
/** A session that got its answer but has not connected within this time is taken to be blocked by the network. */
const CONNECT_MS = 7_000;
/** ICE takes at most this many times as long as the POST, also through TURN over TLS. */
const ICE_ROUND_TRIPS_MAX = 8;
/**
 * A player that has connected before gives up after this many sessions in a row that never connect. One is not enough,
 * because its edge may have failed just after answering.
 */
const UNCONNECTED_MAX = 3;
/** The limit of the backoff after a failure, in seconds. Waiting for a stream to start has its own, `LONGEST_WAIT`. */
const LONGEST_PAUSE = 15;

/** A stream key, a token, or a function that returns one. It is called for every session, because a token may be good for one only. */
export type Token = string | (() => Promise<string | undefined>);

export type PlayerState =
  | { state: "connecting" }
  | { state: "playing" }
  /**
   * The stream has no publisher, or the server is busy. Playback starts automatically.
   * `interrupted`: the media has stopped but the session is open, and the element shows the last frame.
   */
  | { state: "waiting"; problem: Problem; interrupted?: true }
  /** Trying again would not help. */
  | { state: "refused"; problem: Problem }
  /** The server answers, but a firewall blocks its media. It is over; HLS may work. */
  | { state: "blocked" };

export interface PlayOptions {
  /** Private streams need one. */
  token?: Token;
  /** Requests no video, which also works in browsers without H.264. */
  audioOnly?: boolean;
  /** The audio track, by language (`"de"`) or index. To change it, stop this player and start another. */
  audio?: string | number;
  /** How long a session without media is kept while its edge is alive: 35 s by default. Raise it for a longer reconnect window. */
  dropoutTimeoutMs?: number;
  /**
   * How long the first session's ICE checks may go unanswered before the state is `blocked`: 7 s by default. Lower it if you fall back to HLS.
   * It is extended on networks with a long round trip.
   */
  blockedTimeoutMs?: number;
  onState?: (now: PlayerState) => void;
  /** Called once a second while it plays. */
  onRates?: (now: Rates) => void;
  /** Called with `true` after about a second without media, and with `false` when media resumes or the session ends. */
  onStall?: (stalled: boolean) => void;
  /** Called for each caption and timed metadata when its frame is shown: once and in order, also across reconnects. */
  onCue?: (cue: Cue) => void;
  /** @internal Replaces `onCue` in Keystone's own player. */
  tap?: Promise<Tap | undefined>;
}

export interface Player {
  stop(): void;
  /** Call this when the stream is known to be live. A waiting player tries now; an interrupted session is replaced unless it resumes shortly. */
  wake(): void;
}

/** The longest time between two checks of whether a stream has started, in seconds. */
const LONGEST_WAIT = 30;

/** The seconds to wait before a retry, or `undefined` if a retry cannot help. `tries` counts failures in a row. */
export function pause(problem: Problem, tries: number): number | undefined {
  // Thousands may wait for a start: they ask less and less often, and not all at once.
  if (problem.code === "stream-not-live")
    return Math.min(LONGEST_WAIT, 2 ** Math.min(tries + 1, 5) * (0.75 + Math.random() / 2));
  if (problem.status === 409) return problem.retryAfter ?? 2;
  const passing = problem.status === 0 || problem.status === 429 || problem.status >= 500;
  if (!passing || problem.code === "bad-answer") return undefined;
  return problem.retryAfter ?? Math.min(LONGEST_PAUSE, 2 ** Math.min(tries, 6) / 4);
}

/** Stretches a viewer's {@link pause} by up to 100% after an overload, so that a refused crowd does not return together. */
export const withJitter = (seconds: number, { status, code }: Problem): number =>
  status === 429 || code === "edge-full" ? seconds * (1 + Math.random()) : seconds;

/**
 * A media element stays silent until its video track has a frame, and some streams never deliver one (audio only, no keyframes). So the element gets
 * the audio alone until the first frame is decoded.
 */
function selectTracks(video: HTMLVideoElement, media: MediaStream, { frames, audioPackets }: Rates): void {
  const audioOnly = frames === 0 && audioPackets > 0;
  if (audioOnly === (video.srcObject !== media)) return;
  const { paused } = video;
  video.srcObject = audioOnly ? new MediaStream(media.getAudioTracks()) : media;
  // Changing the source pauses the element.
  if (!paused) void video.play().catch(() => undefined);
}

/**
 * Plays the stream of a WHEP URL in `video` until `stop()`, and reconnects by itself. Whether the picture starts by itself is up to the element's
 * `autoplay`.
 */
export function play(video: HTMLVideoElement, url: string, options: PlayOptions = {}): Player {
  let current = playWhileShown(video, url, options);
  const onHide = (): void => current.stop();
  // The Back button restores a page from the back-forward cache without running its scripts again.
  const onShow = ({ persisted }: PageTransitionEvent): void => {
    if (persisted) current = playWhileShown(video, url, options);
  };
  addEventListener("pagehide", onHide);
  addEventListener("pageshow", onShow);
  return {
    stop() {
      removeEventListener("pagehide", onHide);
      removeEventListener("pageshow", onShow);
      current.stop();
    },
    wake: () => current.wake(),
  };
}

function playWhileShown(video: HTMLVideoElement, url: string, options: PlayOptions): Player {
  const { token, audio, onState, onRates, onStall, onCue, blockedTimeoutMs = CONNECT_MS } = options;
  const endpoint = audio ? `${url}${url.includes("?") ? "&" : "?"}audio=${encodeURIComponent(audio)}` : url;
  // Playback does not wait for this script. Without it, a silent session is replaced later.
  const script = import("./failover.js");
  // Sessions do wait for this one, because a tap cannot be added later. If it fails to load, they play without cues.
  const tap = (onCue ? import("./cues.js").then(({ cueTap }) => cueTap(video, onCue)) : options.tap)?.catch(
    (cause) => void reportError(cause),
  );
  let stopped = false;
  let tries = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let session: Watching | undefined;
  let unfollow: (() => void) | undefined;
  /** It was connected once, so media gets through in principle. */
  let proven = false;
  let unconnected = 0;
  let flow = new Flow(options.dropoutTimeoutMs);

  let stalledMs: number | undefined;
  const drop = (): void => {
    unfollow?.();
    unfollow = undefined;
    void session?.stop(stalledMs);
    session = stalledMs = undefined;
    const { state } = flow;
    flow = new Flow(options.dropoutTimeoutMs);
    if (state !== "flowing") onStall?.(false);
  };
  /** A stream that has not started is shown as such while it is asked for again. */
  let waiting = false;
  const again = (seconds: number): void => {
    timer = setTimeout(() => void start(), seconds * 1000 + Math.random() * SPREAD_MS);
  };
  const open = async (signaling?: OpenOptions): Promise<Watching> =>
    watch(endpoint, await (typeof token === "function" ? token() : token), options.audioOnly, signaling, await tap);
  const adopt = (next: Watching): void => {
    const wasInterrupted = flow.state === "interrupted";
    drop();
    session = next;
    observe(session);
    if (wasInterrupted) onState?.({ state: "playing" });
  };
  const start = async (): Promise<void> => {
    if (!waiting) onState?.({ state: "connecting" });
    timer = undefined;
    try {
      const opened = await open();
      if (stopped) return void opened.stop();
      session = opened;
      waiting = false;
      observe(opened, Math.max(blockedTimeoutMs, ICE_ROUND_TRIPS_MAX * opened.postMs));
      video.srcObject = opened.media;
      onState?.({ state: "playing" });
    } catch (thrown) {
      if (stopped) return;
      const problem = thrown instanceof Problem ? thrown : new Problem(0, "player", String(thrown));
      const seconds = pause(problem, tries++);
      if (seconds === undefined) return onState?.({ state: "refused", problem });
      waiting = true;
      onState?.({ state: "waiting", problem });
      again(withJitter(seconds, problem));
    }
  };
  const alive = (packets: number): void => {
    const before = flow.state;
    flow.alive(performance.now(), packets);
    const { state } = flow;
    if (state === before) return;
    if (state === "flowing" || before === "flowing") onStall?.(before === "flowing");
    if (before === "interrupted") onState?.({ state: "playing" });
    if (state !== "interrupted") return;
    const problem = new Problem(409, "stream-not-live", "the stream is interrupted");
    onState?.({ state: "waiting", problem, interrupted: true });
  };
  const observe = (opened: Watching, iceTimeoutMs = CONNECT_MS): void => {
    const { pc, media } = opened;
    opened.tapped?.start();
    let began = performance.now();
    let connected = false;
    const lost = (): void => {
      if (stopped || session?.pc !== pc) return;
      drop();
      if (!connected && ++unconnected >= (proven ? UNCONNECTED_MAX : 1)) {
        stopped = true;
        onState?.({ state: "blocked" });
        return;
      }
      onState?.({ state: "connecting" });
      again(Math.min(LONGEST_PAUSE, 2 * tries++));
    };
    const overdue = setTimeout(() => connected || lost(), CONNECT_MS);
    const unanswered = setTimeout(() => {
      if (!proven && (pc.iceConnectionState === "new" || pc.iceConnectionState === "checking")) lost();
    }, iceTimeoutMs);
    const onConnectionState = (): void => {
      if (pc.connectionState === "connected") {
        connected = true;
        proven = true;
        unconnected = 0;
        began = performance.now();
        if (flow.state === "flowing") flow.expect(began);
      }
      if (pc.connectionState === "failed" || pc.connectionState === "closed") lost();
    };
    pc.addEventListener("connectionstatechange", onConnectionState);
    if (pc.connectionState === "connected") onConnectionState();
    let failover: Failover | undefined;
    void script.then((module) => {
      if (session === opened) failover = new module.Failover(opened, video, open, adopt);
    });
    const onAlive = (packets: number): void => {
      failover?.alive(packets);
      alive(packets);
    };
    const onSilence = (durationMs: number): boolean => {
      if (!failover?.silent(durationMs) || durationMs < SILENCE_TIMEOUT_MS) return false;
      if (flow.state === "flowing") onStall?.(true);
      flow.unreachable(performance.now());
      return true;
    };
    const unwatch = whenGone(pc, lost, onAlive, onSilence);
    const jitter = new JitterTarget();
    const phase = new PaintPhase();
    const link = new SlowLink();
    const unread = follow(pc, "inbound-rtp", (rates) => {
      // A session's first frames may be cached ones of a lost publisher, so only later frames reset the backoff.
      if (flow.decoded(rates.at, rates.frames + rates.audioPackets) && rates.at - began > MEDIA_TIMEOUT_MS) tries = 0;
      stalledMs = rates.stalledMs;
      if (failover) failover.rttMs = rates.rtt ?? 0;
      selectTracks(video, media, rates);
      const lossTarget = jitter.update(rates);
      const phaseTarget = phase.update(rates, video.getVideoPlaybackQuality?.().droppedVideoFrames ?? 0);
      for (const { receiver } of pc.getTransceivers()) {
        const isShifted = phaseTarget > (lossTarget ?? 0) && receiver.track.kind === "video";
        receiver.jitterBufferTarget = isShifted ? phaseTarget : lossTarget;
      }
      const isSlow = link.update(rates);
      if (flow.state !== "interrupted") onRates?.(isSlow ? { ...rates, slow: true } : rates);
      if (connected && flow.broken(rates.at)) lost();
    });
    unfollow = () => {
      clearTimeout(overdue);
      clearTimeout(unanswered);
      failover?.stop();
      unwatch();
      unread();
    };
  };
  const stop = (): void => {
    stopped = true;
    clearTimeout(timer);
    drop();
    video.srcObject = null;
  };
  void start();
  return {
    stop,
    wake() {
      if (flow.state === "interrupted") flow.expect(performance.now(), CONNECT_MS);
      if (timer === undefined) return;
      // The backoff from a long wait must not delay the retries of the start.
      tries = 0;
      clearTimeout(timer);
      void start();
    },
  };
}

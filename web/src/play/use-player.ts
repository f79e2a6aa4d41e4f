/**
 * One player in a page. "Automatic" uses WebRTC, and HLS where the network, the browser or the encoder rules that out, for captions,
 * and where a small audience would need a transcoder. Rewinding plays the recording in the same element.
 */
import type { RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { type Player, type PlayerState, play } from "../../rtc/src/player";
import { Problem } from "../../rtc/src/problem";
import type { Rates } from "../../rtc/src/stats";
import type { RenditionInfo } from "../api/schema";
import { LIVE_BASE, onServer, RTC_BASE } from "../config";
import { common } from "../text/common";
import { recall, remember } from "../ui/storage";
import type { HlsRates } from "./hls";
import { useJoinDelay } from "./join-delay";
import { autoplay } from "./pause";
import { isOffline, usePolling } from "./polling";
import type { Replay } from "./recording";
import { useSmallAudience } from "./small-audience";
import {
  isUnplayable,
  type Limitation,
  limitationOf,
  negotiationFailed,
  type Phase,
  phaseOf,
  type StreamStatus,
  suitsWebrtc,
  supportsWebrtcVideo,
} from "./status";
import { useElapsed } from "./use-elapsed";
import type { Selection } from "./variants";

export type Way = "webrtc" | "hls";
export type Choice = "auto" | Way;
type Source = Way | "recording";
type Session = Player & { seek?: () => void };

export interface Playing {
  state: PlayerState;
  rates: Rates | undefined;
  /** How it is played, or tried, now. */
  way: Source;
  /** The element has media to show. */
  flowing: boolean;
  /** It shows the last frame while the session waits for more. */
  frozen: boolean;
  /** Why it is frozen, or not flowing. */
  phase: Phase;
  limitation: Limitation | undefined;
  /** The stream is known to have no playable audio. */
  silent: boolean;
  /** "Automatic" uses HLS because the network blocks WebRTC. */
  blocked: boolean;
  /** `reported`: the edge has seen captions in the live stream. */
  captions: { reported: boolean; wanted: boolean; setWanted: (wanted: boolean) => void };
  /** `pinned` is the name of one of `renditions`, or `undefined` for automatic. */
  quality: {
    renditions: readonly RenditionInfo[];
    pinned: string | undefined;
    pin: (name: string | undefined) => void;
  };
  seeking: Seeking;
}

interface Seeking {
  stream: string;
  server: string | undefined;
  running: string | undefined;
  /** `undefined` while the live stream plays. */
  replay: Replay | undefined;
  /** The player was opened for a recording. */
  standalone: boolean;
  /** `token` may be called. */
  ready: boolean;
  token: () => Promise<string | undefined>;
  /** Plays the recording from a position in seconds, or the live stream for `undefined`. */
  play: (position: number | undefined) => void;
}

const CAPTIONS_KEY = "keystone.captions";

/** A stream that was live may be on its way to another media node, or its streamer to another network, for this long, ms. */
const COMES_BACK_MS = 8_000;
/** Playback starts without the stream's status after this time: it must not depend on control-api. */
const STATUS_TIMEOUT_MS = 1_000;
/** An edge reports the tracks of a new broadcast within a few seconds. Older edges never do. */
const INSPECTION_INTERVAL_MS = 1_000;
const INSPECTION_POLLS_MAX = 4;
/** A stall that ends within this time, such as a switch to the backup encoder, gets no notice. */
const NOTICE_DELAY_MS = 1_000;
/** Covers the longest reconnect window. The session is closed earlier when the status says that the broadcast has ended. */
const DROPOUT_TIMEOUT_MS = 330_000;
/** "Automatic" gives up WebRTC this soon, because it has HLS. */
const BLOCKED_TIMEOUT_MS = 1_500;
/** "Automatic" starts a transcoder after all if HLS has shown no frame by then. */
const HLS_START_TIMEOUT_MS = 8_000;
/** The session outlasts an RTMP or SRT encoder's clean stop by this long, in case the encoder is only being restarted. */
const RESTART_TIMEOUT_MS = 20_000;

export interface Wanted {
  id: string;
  /** The installation's origin, if it is not the page's. */
  server?: string | undefined;
  choice: Choice;
  /** Not before it is known who asks. */
  ready: boolean;
  /** Changes when the viewer asks again. */
  turn: unknown;
  token: (way: Way) => Promise<string | undefined>;
  /** `undefined` while it loads, and if it cannot be read. */
  stream: StreamStatus | undefined;
  /** When `stream` was read, by `Date.now()`. While it is recent, a waiting player leaves the edge alone. */
  readAt?: number;
  /** Reads `stream` again. */
  refresh: () => unknown;
  /** The ID of the recording that is being made of the live stream. */
  running?: string | undefined;
  /** Starts with this recording instead of the live stream. */
  start?: Replay | undefined;
}

export function usePlayer(video: RefObject<HTMLVideoElement | null>, wanted: Wanted): Playing {
  const { id, server, running, start, ready, token, stream } = wanted;
  const [replay, setReplay] = useState(start);
  const [captions, setCaptions] = useState(() => recall(CAPTIONS_KEY) === "true");
  const { seek, ...playback } = usePlayback(
    video,
    replay ? { ...wanted, stream: undefined } : wanted,
    replay,
    captions,
  );
  const play = (position: number | undefined): void => {
    const recording = replay?.id ?? running ?? start?.id;
    if (position === undefined || recording === undefined) setReplay(undefined);
    else if (replay) seek(position);
    else setReplay({ id: recording, position });
  };
  const setWanted = (on: boolean): void => {
    remember(CAPTIONS_KEY, on);
    setCaptions(on);
  };
  const reported = Boolean(stream?.live?.media?.captions) && (!replay || replay.id === running);
  return {
    ...playback,
    captions: { reported, wanted: captions, setWanted },
    seeking: {
      stream: id,
      server,
      running,
      replay,
      standalone: Boolean(start),
      ready,
      token: () => token("hls"),
      play,
    },
  };
}

function usePlayback(
  video: RefObject<HTMLVideoElement | null>,
  wanted: Wanted,
  replay: Replay | undefined,
  captions: boolean,
): Omit<Playing, "captions" | "seeking"> & { seek: (position: number) => void } {
  const { choice, turn, stream, refresh } = wanted;
  const live = stream?.live;
  // Kept after the broadcast, so that an HLS viewer sees the seconds that are still buffered.
  const lastMedia = useRef(live?.media);
  lastMedia.current = live?.media ?? lastMedia.current;
  const media = replay ? undefined : lastMedia.current;
  const [failure, setFailure] = useState<"network" | "negotiation">();
  useEffect(() => setFailure(undefined), [choice, turn]);
  const [hlsFailed, setHlsFailed] = useState(false);
  const prefersHls = useSmallAudience(stream, media) && !hlsFailed;
  const automatic = failure || prefersHls || !suitsWebrtc(media) || (captions && media?.captions) ? "hls" : "webrtc";
  const way = replay ? "recording" : choice === "auto" ? automatic : choice;

  const statusOverdue = useElapsed(true, STATUS_TIMEOUT_MS);
  const ready = wanted.ready && Boolean(replay || stream || statusOverdue) && !isUnplayable(live?.media);
  // WebRTC keeps its video track where it can, so that video which starts late needs no new session.
  const audioOnly = media?.video === false && (way === "hls" || !supportsWebrtcVideo());
  const [pinned, pin] = useState<string>();
  const offered = media?.renditions ?? [];
  const selection = { pinned, offered };
  // Video from an encoder stays covered until it is known to be free of B-frames.
  const inspecting = useInspection(wanted) && way === "webrtc" && live?.protocol !== "webrtc";
  // A WHEP session could start a transcoder for a stream that "Automatic" then plays by HLS.
  const deferred = useJoinDelay(live) || (inspecting && choice === "auto");
  const { state, rates, stalled, seek } = useSession(
    video,
    { ...wanted, ready, deferred },
    way,
    audioOnly,
    replay,
    selection,
  );
  // An HLS session keeps listing a variant after it was removed from the ladder.
  const variants = (rates as HlsRates | undefined)?.renditions?.filter(({ name }) => available(name, offered));
  const renditions = way === "webrtc" ? offered : (variants ?? []);
  useEffect(() => {
    if (state.state === "blocked") setFailure("network");
    if (negotiationFailed(state)) setFailure("negotiation");
    // The edge is the first to know that a broadcast has started or stopped.
    if (stream && state.state === (live ? "waiting" : "playing")) refresh();
  }, [state.state]);

  const played = useRef(false);
  const hasFrame = rates !== undefined && (Boolean(replay) || hasMedia(rates)) && (played.current || !inspecting);
  played.current = !replay && (played.current || hasFrame);
  const triesHls = prefersHls && way === "hls" && Boolean(live) && !played.current;
  // Browsers do not load media in a hidden tab.
  const isLoading = (state.state === "connecting" || state.state === "playing") && !document.hidden;
  const hlsOverdue = useElapsed(triesHls && isLoading, HLS_START_TIMEOUT_MS);
  const lacksHls = state.state === "refused" && state.problem.code === "no-hls";
  useEffect(() => setHlsFailed((failed) => failed || hlsOverdue || lacksHls), [hlsOverdue, lacksHls]);
  const moving = hasFrame && !stalled;
  const dropout = useRef(false);
  dropout.current = !live && (dropout.current || Boolean(stream?.reconnecting));
  const missing = Boolean(live) && played.current && !moving;
  usePolling(state.state !== "refused" && (missing || Boolean(stream?.reconnecting)), stalled, refresh);
  const fallingBack = choice === "auto" && (state.state === "blocked" || negotiationFailed(state));
  const timedOut = useElapsed(!moving, COMES_BACK_MS);
  const phase = phaseOf(state, stream, { played: played.current, timedOut, dropout: dropout.current });
  const flowing = moving || (hasFrame && phase !== "ended");
  const noticeDue = useElapsed(stalled, NOTICE_DELAY_MS);
  return {
    state: fallingBack ? { state: "connecting" } : state,
    rates,
    way,
    flowing,
    frozen: flowing && stalled && noticeDue,
    phase,
    silent: media?.audio === false,
    limitation: flowing
      ? limitationOf(replay ? { video: false } : media, rates.frames + rates.width > 0, way === "webrtc", rates.slow)
      : undefined,
    blocked: choice === "auto" && failure === "network" && !replay && state.state !== "refused",
    quality: { renditions, pinned: available(pinned, renditions), pin },
    seek,
  };
}

/** Playback is automatic while the chosen rendition is missing. */
const available = (pinned: string | undefined, renditions: readonly RenditionInfo[]): string | undefined =>
  renditions.find(({ name }) => name === pinned)?.name;

/** Runs the player of one protocol. */
function useSession(
  video: RefObject<HTMLVideoElement | null>,
  { id, server, choice, ready, turn, token, stream, readAt, deferred }: Wanted & { deferred: boolean },
  way: Source,
  audioOnly: boolean,
  replay: Replay | undefined,
  selection: Selection,
) {
  // HLS changes its rendition within a session. WHEP needs a new one.
  const latest = useRef(selection);
  latest.current = selection;
  const rendition = way === "webrtc" ? available(selection.pinned, selection.offered) : undefined;
  const [state, setState] = useState<PlayerState>({ state: "connecting" });
  const [rates, setRates] = useState<Rates | HlsRates>();
  const [stalled, onStall] = useState(false);
  const ends = useEndCount(stream, stalled && way === "webrtc");
  const current = useRef<{ player: Session; way: Source } | undefined>(undefined);
  const tokenIfDue = useRef(token);
  tokenIfDue.current = async (protocol) => {
    // The first attempt always goes to the edge, which may have another reason to refuse.
    if (deferred || (state.state === "waiting" && isOffline(stream, readAt)))
      throw new Problem(409, "stream-not-live", "the stream has not started");
    return token(protocol);
  };
  useEffect(() => {
    const element = video.current;
    if (!ready || !element) return;
    let open = false;
    const onState = (next: PlayerState) => {
      setState(next);
      if ("interrupted" in next) return;
      open = next.state === "playing";
      if (!open) return setRates(undefined);
      autoplay(element);
    };
    // Statistics come once a second, which is too late to uncover the first frame.
    const onFrame = () => {
      // Chromium renders a black frame when a connection closes, even one that never had media.
      if (way === "webrtc" && !open) return;
      const { videoWidth: width, videoHeight: height } = element;
      if (width > 0) setRates({ at: 0, frames: 1, audioPackets: 0, bytes: 0, lost: 0, kbps: 0, fps: 0, width, height });
    };
    element.addEventListener("loadeddata", onFrame);
    const hlsToken = () => tokenIfDue.current("hls");
    const player: Session =
      way === "webrtc"
        ? play(element, onServer(`${RTC_BASE}/v1/whep/${id}${rendition ? `?rendition=${rendition}` : ""}`, server), {
            token: () => tokenIfDue.current(way),
            audioOnly,
            dropoutTimeoutMs: DROPOUT_TIMEOUT_MS,
            ...(choice === "auto" && { blockedTimeoutMs: BLOCKED_TIMEOUT_MS }),
            onState,
            onRates: setRates,
            onStall,
          })
        : replay
          ? lazySession(
              import("./recording"),
              onState,
              ({ RecordingPlayer }) =>
                new RecordingPlayer(element, id, replay, { server, token: hlsToken, onState, onRates: setRates }),
            )
          : lazySession(import("./hls"), onState, ({ playHls }) =>
              playHls(
                element,
                onServer(`${LIVE_BASE}/${id}.m3u8?segments=short`, server),
                hlsToken,
                onState,
                setRates,
                audioOnly,
                onStall,
                () => latest.current,
              ),
            );
    current.current = { player, way };
    return () => {
      element.removeEventListener("loadeddata", onFrame);
      player.stop();
      current.current = undefined;
      onState({ state: "connecting" });
    };
  }, [id, ready, way, audioOnly, turn, ends, replay, rendition]);
  useEffect(() => {
    if (stream?.live ? !stream.live.stalled : stream?.on_demand) current.current?.player.wake();
  }, [stream?.live?.epoch, stream?.live?.stalled, stream?.on_demand, deferred]);
  const seek = (position: number): void => {
    if (replay) replay.position = position;
    current.current?.player.seek?.();
  };
  // After a switch, the previous player lasts until the effect above runs.
  return { state, stalled, seek, rates: current.current?.way === way ? rates : undefined };
}

/** Grows when a stalled session has outlived its broadcast. Left open, it would count as a viewer and as watch time. */
function useEndCount(stream: StreamStatus | undefined, stalled: boolean): number {
  const [count, setCount] = useState(0);
  const protocol = useRef(stream?.live?.protocol);
  protocol.current = stream?.live?.protocol ?? protocol.current;
  const reason = stream?.ended?.reason;
  useEffect(() => {
    if (!stalled || !reason) return;
    const mayRestart = reason === "taken_over" || (reason === "client_left" && protocol.current !== "webrtc");
    const timer = setTimeout(() => setCount(count + 1), mayRestart ? RESTART_TIMEOUT_MS : 0);
    return () => clearTimeout(timer);
  }, [stalled, reason]);
  return count;
}

/** Polls for the tracks of a new broadcast, and returns whether they are still expected. */
function useInspection({ stream, refresh }: Wanted): boolean {
  const unknown = Boolean(stream?.live && !stream.live.media);
  const expected = !useElapsed(unknown, INSPECTION_POLLS_MAX * INSPECTION_INTERVAL_MS) && unknown;
  useEffect(() => {
    if (!expected) return;
    const timer = setInterval(refresh, INSPECTION_INTERVAL_MS);
    return () => clearInterval(timer);
  }, [expected]);
  return expected;
}

const hasMedia = (rates: Rates | HlsRates): boolean =>
  rates.frames + rates.audioPackets > 0 || ("played" in rates && rates.played > 0);

/** A player whose script is loaded on first use. */
function lazySession<M>(
  script: Promise<M>,
  onState: (state: PlayerState) => void,
  start: (module: M) => Session,
): Session {
  let stopped = false;
  let present: Session | undefined;
  script.then(
    (module) => {
      if (!stopped) present = start(module);
    },
    () => stopped || onState({ state: "refused", problem: new Problem(0, "player", common.frame.notLoaded) }),
  );
  return {
    stop() {
      stopped = true;
      present?.stop();
    },
    wake: () => present?.wake(),
    seek: () => present?.seek?.(),
  };
}

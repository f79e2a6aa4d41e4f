/**
 * One player in a page. "Automatic" uses WebRTC, and HLS where the network, the browser or the encoder rules that out,
 * and where WebRTC would need a transcoder that HLS does not. Rewinding plays the recording in the same element.
 */
import type { RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { PlayerState } from "../../rtc/src/player";
import type { Rates } from "../../rtc/src/stats";
import type { AudioChoice, RenditionInfo } from "../api/schema";
import { recall, remember } from "../ui/storage";
import type { HlsRates } from "./hls";
import { useJoinDelay } from "./join-delay";
import { usePolling } from "./polling";
import type { Replay } from "./recording";
import { available, useCaptionsNeedHls, useSession } from "./session";
import { useSmallAudience } from "./small-audience";
import {
  canDecode,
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

export type Way = "webrtc" | "hls";
export type Choice = "auto" | Way;
export type Source = Way | "recording";

export interface Playing {
  state: PlayerState;
  rates: Rates | undefined;
  /** The protocol that is playing or being tried. */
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
  captions: { reported: boolean; needHls: boolean; wanted: boolean; setWanted: (wanted: boolean) => void };
  /** `pinned` is the name of one of `renditions`, or `undefined` for automatic. */
  quality: {
    renditions: readonly RenditionInfo[];
    pinned: string | undefined;
    pin: (name: string | undefined) => void;
  };
  /** `tracks` is empty unless there are several. `choose` takes a language or an index. */
  audio: { tracks: readonly AudioChoice[]; index: number; choose: (audio: string) => void };
  seeking: Seeking;
}

export interface Seeking {
  stream: string;
  server: string | undefined;
  running: string | undefined;
  /** `undefined` while the live stream plays. */
  replay: Replay | undefined;
  /** Set for a scheduled event, in which viewers rewind across breaks. */
  startsAt?: string | null | undefined;
  /** The player was opened for a recording. */
  standalone: boolean;
  /** `token` may be called. */
  ready: boolean;
  token: () => Promise<string | undefined>;
  /** Plays the recording from a position in seconds, or the live stream for `undefined`. With `origin`, it counts from that Unix time. */
  play: (position: number | undefined, origin?: number) => void;
}

const CAPTIONS_KEY = "keystone.captions";

/** Grace period in ms for a live stream to fail over to another media node, or for its publisher to change networks. */
const COMES_BACK_MS = 8_000;
/** Playback starts without the stream's status after this time: it must not depend on control-api. */
const STATUS_TIMEOUT_MS = 1_000;
/** An edge reports the tracks of a new broadcast within a few seconds. Older edges never do. */
const INSPECTION_INTERVAL_MS = 1_000;
const INSPECTION_POLLS_MAX = 4;
/** A stall that ends within this time, such as a switch to the backup encoder, gets no notice. */
const NOTICE_DELAY_MS = 1_000;
/** "Automatic" starts a transcoder after all if HLS has shown no frame by then. */
const HLS_START_TIMEOUT_MS = 8_000;

export interface Wanted {
  id: string;
  /** The installation's origin, if it is not the page's. */
  server?: string | undefined;
  choice: Choice;
  /** Playback waits until the viewer's identity is known. */
  ready: boolean;
  /** Changes when the viewer retries. */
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
  /** The language or index of the audio track, until the viewer chooses another. */
  audio?: string | null;
}

export function usePlayer(video: RefObject<HTMLVideoElement | null>, wanted: Wanted): Playing {
  const { id, server, running, start, ready, token, stream } = wanted;
  const [replay, setReplay] = useState(start);
  const [captions, setCaptions] = useState(() => recall(CAPTIONS_KEY) === "true");
  const needHls = useCaptionsNeedHls();
  const { seek, ...playback } = usePlayback(
    video,
    replay ? { ...wanted, stream: undefined } : wanted,
    replay,
    captions && needHls,
  );
  const play = (position: number | undefined, origin?: number): void => {
    if (position === undefined) setReplay(undefined);
    else if (replay && !origin) seek(position);
    else if (replay?.origin && origin) seek(position + (origin - replay.origin));
    else if (origin || running) setReplay({ id: running, byClock: true, origin, position });
    else setReplay(start && { ...start, position });
  };
  const setWanted = (on: boolean): void => {
    remember(CAPTIONS_KEY, on);
    setCaptions(on);
  };
  const reported = Boolean(stream?.live?.media?.captions) && (!replay || replay.byClock || replay.id === running);
  return {
    ...playback,
    captions: { reported, needHls, wanted: captions, setWanted },
    seeking: {
      stream: id,
      server,
      running,
      replay,
      startsAt: stream?.starts_at,
      standalone: Boolean(start?.id),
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
  const codec = media?.original_codec;
  // A browser may claim a codec and then fail to decode it.
  const original = Boolean(codec && canDecode(codec)) && !(hlsFailed && media?.webrtc);
  const isSmall = useSmallAudience(stream, media);
  const prefersHls = (codec ? original && !stream?.real_time : isSmall) && !hlsFailed;
  const automatic = failure || prefersHls || !suitsWebrtc(media) || (captions && media?.captions) ? "hls" : "webrtc";
  const way = replay ? "recording" : choice === "auto" ? automatic : choice;

  const statusOverdue = useElapsed(true, STATUS_TIMEOUT_MS);
  const ready = wanted.ready && Boolean(replay || stream || statusOverdue) && !isUnplayable(live?.media);
  // WebRTC keeps its video track where it can, so that video which starts late needs no new session.
  const audioOnly = media?.video === false && (way === "hls" || !supportsWebrtcVideo());
  const [pinned, pin] = useState<string>();
  const offered = media?.renditions ?? [];
  const [audio, choose] = useState(wanted.audio);
  useEffect(() => choose(wanted.audio), [wanted.audio]);
  const selection = { pinned, offered };
  // Video from an encoder stays covered until it is known to be free of B-frames.
  const inspecting = useInspection(wanted) && way === "webrtc" && live?.protocol !== "webrtc";
  // A WHEP session could start a transcoder for a stream that "Automatic" then plays by HLS.
  const deferred = useJoinDelay(live) || (inspecting && choice === "auto");
  const { state, rates, stalled, seek } = useSession(
    video,
    { ...wanted, ready, deferred },
    way,
    {
      audioOnly,
      audio: replay ? audio || 0 : indexOf(audio, media?.audio_tracks),
      original: original && way === "hls",
    },
    replay,
    selection,
  );
  // An HLS session keeps listing a variant after it was removed from the ladder.
  const variants = (rates as HlsRates | undefined)?.renditions?.filter(({ name }) => available(name, offered));
  const tracks = media?.audio_tracks ?? replay?.audioTracks ?? [];
  const renditions = way === "webrtc" ? offered : (variants ?? []);
  useEffect(() => {
    if (state.state === "blocked") setFailure("network");
    if (negotiationFailed(state)) setFailure("negotiation");
    // The edge is the first to know that a broadcast has started or stopped. An interruption is already being polled.
    if (stream && !("interrupted" in state) && state.state === (live ? "waiting" : "playing")) refresh();
  }, [state.state]);

  const played = useRef(false);
  const hasFrame = rates !== undefined && (Boolean(replay) || hasMedia(rates)) && (played.current || !inspecting);
  played.current = !replay && (played.current || hasFrame);
  const triesHls = (prefersHls || original) && way === "hls" && Boolean(live) && !played.current;
  // Browsers do not load media in a hidden tab.
  const isLoading = (state.state === "connecting" || state.state === "playing") && !document.hidden;
  const hlsOverdue = useElapsed(triesHls && isLoading, HLS_START_TIMEOUT_MS);
  const lacksHls = state.state === "refused" && state.problem.code === "no-hls";
  useEffect(() => setHlsFailed((failed) => failed || hlsOverdue || lacksHls), [hlsOverdue, lacksHls]);
  const moving = hasFrame && !stalled;
  const dropout = useRef(false);
  dropout.current = !live && (dropout.current || Boolean(stream?.reconnecting));
  const missing = Boolean(live) && played.current && !moving;
  usePolling(state.state !== "refused" && (missing || Boolean(stream?.reconnecting)), stalled, refresh, live?.viewers);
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
    audio: { tracks, index: indexOf(audio, tracks), choose },
    seek,
  };
}

/** The main track plays while the chosen one is missing. `de` also matches `de-CH`. */
const indexOf = (audio: Wanted["audio"], tracks: readonly AudioChoice[] = []): number =>
  tracks.find(({ index, language }) => `${index}` === audio || language?.concat("-").startsWith(`${audio}-`))?.index ??
  0;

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

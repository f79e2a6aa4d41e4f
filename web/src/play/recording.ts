/** Plays a recording or a stream's timeline by HLS, also while it grows, with the same states as the live players. Times are in seconds. */
import type Hls from "hls.js/light";
import { type Player, type PlayerState, pause } from "../../rtc/src/player";
import { Problem } from "../../rtc/src/problem";
import type { AudioChoice } from "../api/schema";
import { common } from "../text/common";
import { isOnAirPlay, offerAirPlay, withdrawAirPlay } from "./airplay";
import { type ClipUrls, clipCaptions, clipPlaylist } from "./clip-urls";
import { Cursor, PIECE_S } from "./cursor";
import { type HlsRates, meter } from "./hls";
import { followCues } from "./hls-cues";
import { type Feed, measureBitrate, nativeFeed } from "./hls-feed";
import { holdBack } from "./hls-tuning";
import { findKeyframe, isFragmentedMp4, startAt } from "./keyframe";
import { stopLiveCues } from "./live-cues";
import { recordingController } from "./long-gop";
import { autoplay, setPaused } from "./pause";
import { BOUNDARY_MARGIN_S, Periods } from "./periods";
import { PLAYER_ID } from "./player-id";
import { getRecorded, getText, rangeQuery, seriesOf, unixTime } from "./recorded";
import { type CaptionSource, RecordedCaptions } from "./recorded-captions";
import { tracksOf } from "./recorded-tracks";
import { renewalDelay } from "./remote";
import { canDecode } from "./status";
import { captionsAt, recordingAt, timelineAt, timestamp, withToken } from "./urls";

/** Consecutive failures without progress before playback fails. An unreachable server is retried without limit. */
const ATTEMPTS_MAX = 8;
const RETRY_INTERVAL_S = 2;
/** A growing MPEG-TS recording of this length without a keyframe is played anyway, for its audio. */
const KEYFRAME_TIMEOUT_S = 15;
const BUFFER_S = 60;
/** The edge converts every segment that is loaded, whether or not it is then watched. */
const CONVERTED_BUFFER_S = 10;
/** Native players load their playlists themselves, and get this much of a timeline at once. */
const NATIVE_RANGE_S = 900;
/** A caption that is still shown may have started this long ago. */
const CAPTION_LOOKBACK_S = 30;

/** A viewer's place in a recording. The player keeps it current, so a new session continues there. */
export interface Replay {
  readonly id?: string | undefined;
  /** Plays the stream's timeline, across recordings. `position` then counts clock time from `origin`. */
  readonly byClock?: boolean;
  /** Plays a time range, as of a clip link, instead of the recording `id`. Returns its current URLs. */
  readonly clip?: () => ClipUrls;
  /** Replaces the thumbnails of `id` or `clip`. */
  readonly thumbnail?: (position: number) => string;
  /** A Unix time; by default the start of the recording `id`. */
  origin?: number | undefined;
  /** Without `byClock`, a negative position counts from the end. */
  position: number;
  /** The recording is unfinished, and may not have a playlist yet. */
  readonly pending?: boolean;
  /** The player fills in these. `date` is the Unix time of `position`. */
  length?: number;
  date?: number | undefined;
  token?: string | undefined;
  audioTracks?: AudioChoice[];
}

interface Options {
  server?: string | undefined;
  /** A language or an index. */
  audio: string | number;
  token: () => Promise<string | undefined>;
  onState: (state: PlayerState) => void;
  onRates: (rates: HlsRates) => void;
}

export class RecordingPlayer implements Player {
  #session = new AbortController();
  #attempts = 0;
  #loaded = false;
  #periods = new Periods((sequence) => this.#cursor?.dateOfSegment(sequence) ?? sequence);
  #cursor: Cursor | undefined;
  #hls: Hls | undefined;
  #renewAt = 0;
  /** The playback rate, kept here because a new session resets the element's. */
  #rate = 1;
  /** The browser has failed to decode the video, such as H.264 without IDR frames. */
  #undecodable = false;
  /** The viewer has picked an AirPlay receiver, which loads playlists itself. */
  #remote = false;
  readonly #captions: RecordedCaptions;

  constructor(
    private readonly video: HTMLVideoElement,
    private readonly stream: string,
    private readonly replay: Replay,
    private readonly options: Options,
  ) {
    stopLiveCues(video);
    this.#captions = new RecordedCaptions(video, this.#captionSource());
    this.#restart();
  }

  stop(): void {
    this.#session.abort();
    this.#captions.stop();
  }

  wake(): void {}

  /** Moves to `replay.position`. */
  seek(): void {
    this.#attempts = 0;
    if (this.#loaded && this.#cursor?.playlist.contains(this.#date()) !== false) this.video.currentTime = this.#time();
    else this.#restart();
  }

  #date(): number {
    return (this.replay.origin ?? 0) + this.replay.position;
  }

  /** `replay.position` in media time. */
  #time(): number {
    return this.#cursor?.timeAt(this.#date(), this.#hls) ?? this.replay.position;
  }

  #setTime(time: number): void {
    const position = this.#cursor ? this.#cursor.dateAt(time, this.#hls) - (this.replay.origin ?? 0) : time;
    // Browsers round `currentTime` down, which would turn a seek to a whole second into the second before.
    if (!Number.isNaN(position)) this.replay.position = Math.round(position * 1000) / 1000;
  }

  /** Playlists need a current token. The URLs of their segments outlast it. */
  async #token(): Promise<string | undefined> {
    const { replay } = this;
    if (Date.now() >= this.#renewAt) {
      // A token that is due for renewal is still valid for a while.
      replay.token = await this.options
        .token()
        .catch((cause) => (this.#renewAt ? replay.token : Promise.reject(cause)));
      this.#renewAt = Date.now() + (renewalDelay(replay.token, Date.now()) ?? Number.POSITIVE_INFINITY);
    }
    return replay.token;
  }

  async #url(query: Record<string, string>): Promise<string> {
    const { id = "", byClock, clip } = this.replay;
    if (clip) return clipPlaylist(clip(), query);
    const token = await this.#token();
    const source = { stream: this.stream, server: this.options.server, id };
    if (byClock) return `${timelineAt(source, "m3u8", token, query)}&${PLAYER_ID}`;
    return withToken(`${recordingAt(source, "m3u8", undefined)}?${new URLSearchParams(query)}&${PLAYER_ID}`, token);
  }

  #captionSource(): CaptionSource {
    const { replay, stream, options } = this;
    const { byClock = false, id = "", clip } = replay;
    if (clip) return this.#clipCaptionSource(clip);
    const source = { stream, server: options.server, id: byClock ? "timeline" : id };
    return {
      byClock,
      playhead: () => this.#date(),
      available: () => {
        if (this.#cursor) return { from: this.#date() - CAPTION_LOOKBACK_S, to: this.#cursor.playlist.end };
        const isGrowing = this.#hls?.latestLevelDetails?.live ?? !Number.isFinite(this.video.duration);
        return { from: 0, to: isGrowing ? (replay.length ?? 0) : Number.POSITIVE_INFINITY };
      },
      url: async (range, query) =>
        captionsAt(source, "json", await this.#token(), { ...(byClock && rangeQuery(range)), ...query }),
    };
  }

  #clipCaptionSource(clip: () => ClipUrls): CaptionSource {
    const range = { from: unixTime(clip().from), to: unixTime(clip().to) };
    return {
      byClock: true,
      playhead: () => {
        const date = this.#hls?.playingDate;
        return date ? date.getTime() / 1000 : range.from + this.replay.position;
      },
      available: () => range,
      url: async (_, query) => clipCaptions(clip(), query),
    };
  }

  /** Returns the query that selects the viewer's audio, and video that this browser decodes. */
  async #chooseTracks(): Promise<Record<string, string>> {
    const { replay, stream, options } = this;
    if (replay.byClock) {
      replay.origin ??= seriesOf(await getRecorded({ ...options, stream }, await this.#token()), replay.id)?.origin;
      if (replay.origin === undefined) throw new Problem(409, "player", common.recordings.failed);
    }
    const playlist = await getText(await this.#url({ ...(replay.byClock && piece(this.#date())), audio: "all" }));
    const { codecs, audio } = tracksOf(playlist);
    replay.audioTracks = audio;
    const needsCopy = this.#undecodable || !codecs.every(canDecode);
    return { audio: String(options.audio), ...(needsCopy && { video: "h264" }) };
  }

  #restart(delay = 0, state: PlayerState = { state: "connecting" }): void {
    if (this.#loaded) this.#rate = this.video.playbackRate;
    this.#session.abort();
    this.#session = new AbortController();
    this.#loaded = false;
    const { signal } = this.#session;
    this.options.onState(state);
    const open = () => this.#open(signal).catch((cause) => signal.aborted || this.#fail(cause));
    const timer = setTimeout(open, delay * 1000);
    signal.addEventListener("abort", () => clearTimeout(timer));
  }

  #fail(cause?: unknown): void {
    this.#renewAt = 0;
    const problem = cause instanceof Problem ? cause : new Problem(0, "player", common.recordings.failed);
    // The original may play after all, if only one frame was damaged.
    if (problem.code === "conversion-unavailable") this.#undecodable = false;
    const delay = problem.status === 404 && this.replay.pending ? RETRY_INTERVAL_S : pause(problem, this.#attempts);
    if (problem.code === "stream-full") {
      this.#restart(delay, { state: "waiting", problem });
      return;
    }
    if (delay !== undefined && (++this.#attempts < ATTEMPTS_MAX || problem.code === "network")) {
      this.#restart(Math.min(delay, problem.retryAfter ?? RETRY_INTERVAL_S));
      return;
    }
    this.#session.abort();
    this.#loaded = false;
    this.options.onState({ state: "refused", problem });
  }

  async #open(signal: AbortSignal): Promise<void> {
    const [{ default: Library }, tracks] = await Promise.all([import("hls.js/light"), this.#chooseTracks()]);
    if (signal.aborted) return;
    const read = async (from: number) => getText(await this.#url({ ...piece(from), ...tracks }));
    const cursor = this.replay.byClock ? new Cursor(() => this.#date(), read) : undefined;
    await cursor?.advance();
    const isNative = this.#remote || !Library.isSupported();
    const from = Math.max(this.#date(), cursor?.playlist.segments[0]?.date ?? 0);
    const range = cursor && rangeQuery({ from, to: from + NATIVE_RANGE_S });
    const nativeUrl = await this.#url({ ...range, ...tracks });
    const url = isNative ? nativeUrl : await this.#url(tracks);
    if (isNative) cursor?.playlist.append(await getText(url));
    if (signal.aborted) return;
    this.#cursor = cursor;
    const feed = isNative ? this.#nativeFeed(url, signal) : this.#libraryFeed(Library, url, "video" in tracks, signal);
    if (!isNative) offerAirPlay(this.video, nativeUrl);
    await this.#follow(feed, signal);
  }

  async #follow(feed: Feed, signal: AbortSignal): Promise<void> {
    const { video, replay, options } = this;
    const read = meter(video, feed);
    const report = (): void => {
      if (!this.#loaded) return;
      const rates = read();
      const playingDate = feed.hls?.playingDate;
      replay.date = playingDate ? playingDate.getTime() / 1000 : undefined;
      replay.length = feed.hls?.latestLevelDetails?.edge ?? seekableEnd(video);
      if (rates.played > RETRY_INTERVAL_S) this.#attempts = 0;
      this.#captions.update();
      options.onRates(rates);
    };
    const timer = setInterval(report, 1000);
    signal.addEventListener("abort", followCues(video, feed.hls, "recording"));
    signal.addEventListener("abort", () => {
      clearInterval(timer);
      feed.destroy();
      withdrawAirPlay(video);
    });
    const on = (event: string, listener: () => void) => video.addEventListener(event, listener, { signal });
    on("loadeddata", () => {
      this.#loaded = true;
      video.playbackRate = this.#rate;
      report();
    });
    on("timeupdate", () => {
      if (!this.#loaded || video.readyState === 0) return;
      this.#setTime(video.currentTime);
      this.#captions.update();
    });
    on("seeked", report);
    on("error", () => {
      if (this.#undecodable || video.error?.code !== MediaError.MEDIA_ERR_DECODE) return;
      this.#undecodable = true;
      this.#fail();
    });
    // Unlike the end of a live source, that of a recording is a pause. `followSystemPauses` handles all others.
    on("pause", () => video.ended && setPaused(video, true));
    await feed.ready;
    if (!signal.aborted) options.onState({ state: "playing" });
  }

  #nativeFeed(url: string, signal: AbortSignal): Feed {
    const { video } = this;
    this.#hls = undefined;
    const position = this.#time();
    const seek = (): void => {
      video.currentTime = position < 0 ? Math.max(0, seekableEnd(video) + position) : position;
    };
    video.addEventListener("loadeddata", seek, { once: true, signal });
    // Loads the next range before the player sees `ended`, which it would take for the end of the timeline.
    const next = () => this.#cursor && video.currentTime - position > RETRY_INTERVAL_S && this.#restart();
    video.addEventListener("ended", next, { signal });
    return nativeFeed(video, url, () => this.#fail());
  }

  #libraryFeed(Library: typeof Hls, url: string, converted: boolean, signal: AbortSignal): Feed {
    const { video } = this;
    const hls = new Library({
      enableWorker: false,
      autoStartLoad: false,
      streamController: recordingController(Library),
      backBufferLength: BUFFER_S,
      maxMaxBufferLength: converted ? CONVERTED_BUFFER_S : BUFFER_S,
      ...(this.#cursor && { pLoader: this.#cursor.loader(Library, (cause) => this.#fail(cause)) }),
      xhrSetup: async (xhr, target) => {
        if (/\.m3u8(\?|$)/.test(target)) xhr.open("GET", withToken(target, await this.#token()));
      },
    });
    this.#hls = hls;
    const ready = startAt(hls, async (playlist) => {
      const { fragments, edge, live } = playlist;
      const time = this.#time();
      const wanted = time < 0 ? edge + time : time;
      const target = Math.max(0, Math.min(wanted, edge - (live ? holdBack(playlist) : BOUNDARY_MARGIN_S)));
      if (converted || isFragmentedMp4(playlist)) return target;
      const keyframe = await findKeyframe(this.#periods.around(fragments, target), target);
      const advance = (): void => {
        video.currentTime = Math.max(video.currentTime, target);
      };
      video.addEventListener("loadeddata", advance, { once: true, signal });
      return keyframe ?? (live && edge < KEYFRAME_TIMEOUT_S ? undefined : target);
    });
    const feed: Feed = { hls, ready, ended: false, bytes: 0, kbps: 0, destroy: () => hls.destroy() };
    hls.on(Library.Events.ERROR, (_, { fatal, details }) => {
      this.#undecodable ||= details === Library.ErrorDetails.BUFFER_ADD_CODEC_ERROR;
      if (fatal) this.#fail();
    });
    // hls.js replaces its MediaSource after some errors, which pauses the element.
    hls.on(Library.Events.MEDIA_ATTACHED, () => this.#loaded && autoplay(video));
    hls.on(Library.Events.MEDIA_DETACHED, () => {
      if (signal.aborted || !isOnAirPlay(video)) return;
      this.#remote = true;
      // The offered URL has the position and the token with which this session began.
      queueMicrotask(() => signal.aborted || this.#restart());
    });
    this.#periods.confine(hls, video, (time) => {
      if (signal.aborted) return;
      if (time !== undefined) this.#setTime(time);
      this.#restart();
    });
    measureBitrate(hls, feed);
    hls.loadSource(url);
    hls.attachMedia(video);
    return feed;
  }
}

const piece = (from: number): Record<string, string> => ({ from: timestamp(from), limit: String(PIECE_S) });

const seekableEnd = ({ seekable }: HTMLVideoElement): number => (seekable.length > 0 ? seekable.end(0) : 0);

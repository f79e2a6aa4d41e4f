/** One HLS session on a media element: through hls.js, or natively where there are no Media Source Extensions (iOS before 17). */
import type Hls from "hls.js/light";
import { Problem } from "../../rtc/src/problem";
import { common } from "../text/common";
import { HLS_TYPE, isOnAirPlay, offerAirPlay, withdrawAirPlay } from "./airplay";
import { hedgedLoader } from "./hedged-loader";
import { followCues } from "./hls-cues";
import { Push } from "./hls-push";
import { holdBack, holdLatency, LIVE_CONFIG } from "./hls-tuning";
import { findKeyframe, isFragmentedMp4, LIVE_EDGE, startAt } from "./keyframe";
import { liveController } from "./long-gop";
import { dropVideo } from "./mpegts";

/** The bitrate is averaged over this much media. */
const BITRATE_PERIOD_S = 8;

export interface Feed {
  /** Resolves when playback can start without running out of media. */
  ready: Promise<unknown>;
  /** The playlist is complete or gone; what is buffered still plays. */
  ended: boolean;
  /** When the edge last served a playlist with nothing left to play (`performance.now()`): the session works, and the encoder is silent. */
  starvedAt?: number;
  /** Media loaded so far, and its recent bitrate. */
  bytes: number;
  kbps: number;
  hls?: Hls;
  destroy(): void;
}

export async function loadFeed(): Promise<
  (video: HTMLVideoElement, url: string, audioOnly: boolean, lost: () => void) => Feed
> {
  const { default: Library } = await import("hls.js/light");
  return (video, url, audioOnly, lost) =>
    Library.isSupported()
      ? libraryFeed(Library, video, url, audioOnly, lost)
      : nativeLiveFeed(video, forNative(url), lost);
}

/** Native players and AirPlay receivers need segments that start with a keyframe. */
function forNative(playlist: string): string {
  const url = new URL(playlist, location.href);
  url.searchParams.delete("segments");
  return url.href;
}

/** Continues natively if hls.js has detached for AirPlay. It also detaches after some errors, and then leaves the element paused. */
function followDetach(hls: Hls, video: HTMLVideoElement, feed: Feed, lost: () => void): void {
  let current: Pick<Feed, "destroy"> = hls;
  const detached = (): void => {
    if (!isOnAirPlay(video)) {
      lost();
      return;
    }
    hls.destroy();
    delete feed.hls;
    current = nativeLiveFeed(video, video.currentSrc, lost);
  };
  hls.once((hls.constructor as typeof Hls).Events.MEDIA_DETACHED, () => queueMicrotask(detached));
  feed.destroy = () => {
    current.destroy();
    withdrawAirPlay(video);
  };
}

/** Returns to the live edge after a pause. The seekable range already leaves out the playlist's hold-back. */
function nativeLiveFeed(video: HTMLVideoElement, url: string, lost: () => void): Feed {
  const feed = nativeFeed(video, url, lost);
  const stopCues = followCues(video, undefined, "live");
  const resume = () => {
    const { played, seekable } = video;
    if (played.length > 0 && seekable.length > 0) video.currentTime = seekable.end(seekable.length - 1);
  };
  video.addEventListener("play", resume);
  const destroy = () => {
    video.removeEventListener("play", resume);
    stopCues();
    feed.destroy();
  };
  return { ...feed, destroy };
}

export function nativeFeed(video: HTMLVideoElement, url: string, lost: () => void): Feed {
  if (video.canPlayType(HLS_TYPE) === "") throw new Problem(415, "no-hls", common.player.noHls);
  // The errors of a `<source>` do not bubble.
  video.addEventListener("error", lost, { once: true, capture: true });
  if (!isOnAirPlay(video)) video.src = url;
  const destroy = () => {
    video.removeEventListener("error", lost, { capture: true });
    video.removeAttribute("src");
    video.load();
  };
  return { ready: Promise.resolve(), ended: false, bytes: 0, kbps: 0, destroy };
}

function libraryFeed(
  Library: typeof Hls,
  video: HTMLVideoElement,
  url: string,
  audioOnly: boolean,
  lost: () => void,
): Feed {
  const blockMs = (): number => 1000 * (hls.latestLevelDetails?.partTarget ?? 0);
  const push = new Push((bitsPerSecond) => {
    hls.bandwidthEstimate = bitsPerSecond;
  });
  const hls: Hls = new Library({
    ...LIVE_CONFIG,
    autoStartLoad: false,
    streamController: liveController(Library),
    loader: hedgedLoader(audioOnly ? audioOnlyLoader(Library) : Library.DefaultConfig.loader, blockMs, push),
  });
  const feed: Feed = {
    hls,
    ready: join(hls, audioOnly),
    ended: false,
    bytes: 0,
    kbps: 0,
    destroy: () => hls.destroy(),
  };
  // Fatal errors restart the session. Recovery in place would reload the same segments forever when audio starts late, as it does with SRS
  // for WebRTC publishers.
  hls.on(Library.Events.ERROR, (_, { fatal, details, response }) => {
    if (!fatal || feed.ended) return;
    feed.ended =
      details === Library.ErrorDetails.LEVEL_LOAD_ERROR && response?.code === 404 && video.buffered.length > 0;
    if (!feed.ended) lost();
  });
  measureBitrate(hls, feed);
  onTrackChange(hls, lost);
  followDetach(hls, video, feed, lost);
  hls.once(Library.Events.DESTROYING, followCues(video, hls, "live"));
  hls.once(Library.Events.DESTROYING, () => push.close());
  holdLatency(hls, video, () => push.isSteady);
  followLiveEdge(Library, hls, video, lost);
  followPlaylist(Library, hls, video, feed, lost);
  hls.loadSource(url);
  hls.attachMedia(video);
  offerAirPlay(video, forNative(url));
  return feed;
}

export function measureBitrate(hls: Hls, feed: Feed): void {
  const recent: { bytes: number; seconds: number }[] = [];
  const sum = (field: "bytes" | "seconds") => recent.reduce((total, loaded) => total + loaded[field], 0);
  hls.on((hls.constructor as typeof Hls).Events.FRAG_LOADED, (_, { frag, part }) => {
    const { stats, duration } = part ?? frag;
    if (duration <= 0) return;
    while (sum("seconds") >= BITRATE_PERIOD_S) recent.shift();
    recent.push({ bytes: stats.total, seconds: duration });
    feed.bytes += stats.total;
    feed.kbps = Math.round((sum("bytes") * 8) / sum("seconds") / 1000);
  });
}

/** Calls `changed` when the media gains or loses a track or changes its codec, which needs a new MediaSource. */
export function onTrackChange(hls: Hls, changed: () => void): void {
  // By variant: hls.js itself switches between an HEVC original and H.264 renditions.
  const first: string[] = [];
  hls.on((hls.constructor as typeof Hls).Events.BUFFER_CODECS, (_, { audio, video, audiovideo }) => {
    // Without profile and level, which may change.
    const codecs = [audio, video, audiovideo].map((track) => track?.codec?.replace(/\.[^,]*/g, "")).join();
    first[hls.loadLevel] ??= codecs;
    // Deferred, because hls.js continues with this segment after the event.
    if (codecs !== first[hls.loadLevel]) queueMicrotask(changed);
  });
}

/** hls.js skips segments whose video has no keyframe, audio included, so unplayable video is removed before it sees them. */
function audioOnlyLoader({ DefaultConfig }: typeof Hls): Hls["config"]["loader"] {
  return class extends DefaultConfig.loader {
    override load(
      ...[context, config, callbacks]: Parameters<InstanceType<typeof DefaultConfig.loader>["load"]>
    ): void {
      const { onProgress, onSuccess } = callbacks;
      const filter = (data: unknown) => data instanceof ArrayBuffer && dropVideo(data);
      super.load(context, config, {
        ...callbacks,
        // Without progressive loading, both callbacks get the whole segment.
        onProgress(stats, request, data, details) {
          filter(data);
          onProgress?.(stats, request, data, details);
        },
        onSuccess(response, ...rest) {
          filter(response.data);
          onSuccess(response, ...rest);
        },
      });
    }
  };
}

/** Returns to the live edge after a pause, and rejoins when segments were skipped, because the next one may lack a keyframe. */
function followLiveEdge({ Events }: typeof Hls, hls: Hls, video: HTMLVideoElement, lost: () => void): void {
  const resume = () => {
    const playlist = hls.latestLevelDetails;
    const position = playlist ? playlist.edge - holdBack(playlist) : 0;
    if (video.played.length > 0 && position > video.currentTime) video.currentTime = position;
  };
  video.addEventListener("play", resume);
  hls.once(Events.DESTROYING, () => video.removeEventListener("play", resume));
  let newest: { sn: number; cc: number; level: number } | undefined;
  hls.on(Events.FRAG_LOADING, (_, { frag: { sn, cc, level } }) => {
    // Segment numbers are only compared within one variant.
    if (newest?.level !== level) newest = undefined;
    if (sn === "initSegment" || (newest && sn <= newest.sn)) return;
    // Deferred, because hls.js continues with this segment after the event.
    if (newest?.cc === cc && sn > newest.sn + 1 && !video.paused) queueMicrotask(lost);
    newest = { sn, cc, level };
  });
}

/** Notices when the playlist ends, stops growing, or has no segment in common with the previous one of its variant. */
function followPlaylist({ Events }: typeof Hls, hls: Hls, video: HTMLVideoElement, feed: Feed, lost: () => void): void {
  let previous: { startSN: number; endSN: number; level: number } | undefined;
  hls.on(Events.LEVEL_UPDATED, (_, { level, details }) => {
    const { live, advanced, edge, targetduration, startSN, endSN, fragments, partList } = details;
    const endsWithGap = fragments.at(-1)?.gap && (partList?.at(-1)?.fragment.sn ?? 0) <= endSN;
    if (previous?.level !== level) previous = undefined;
    feed.ended ||= !live;
    if (endsWithGap || (!advanced && edge - video.currentTime < targetduration)) feed.starvedAt = performance.now();
    if (previous && (startSN > previous.endSN + 1 || endSN < previous.startSN)) queueMicrotask(lost);
    previous = { startSN, endSN, level };
  });
}

/** Starts loading. If MPEG-TS has its first keyframe too close to the live edge, as when a broadcast begins, waits for the difference. */
async function join(hls: Hls, audioOnly: boolean): Promise<void> {
  let target = 0;
  let loadedAt = 0;
  const position = await startAt(hls, async (playlist) => {
    if (!playlist.live) throw new Problem(409, "stream-not-live", "the playlist has ended");
    if (isFragmentedMp4(playlist)) return LIVE_EDGE;
    target = playlist.edge - holdBack(playlist);
    loadedAt = performance.now();
    return audioOnly ? Math.max(playlist.fragmentStart, target) : findKeyframe(playlist.fragments, target);
  });
  const waitMs = (position - target) * 1000 - (performance.now() - loadedAt);
  if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
}

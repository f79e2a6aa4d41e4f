/** One HLS session on a media element: through hls.js, or natively where there are no Media Source Extensions (iPhone). */
import type Hls from "hls.js/light";
import { Problem } from "../../rtc/src/problem";
import { common } from "../text/common";
import { findKeyframe, startAt } from "./keyframe";
import { dropVideo } from "./mpegts";

const NATIVE = "application/vnd.apple.mpegurl";
/** Distance from the live edge in target durations: one until the next segment is complete, one until a playlist reload shows it. */
const HOLD_BACK = 2;
/** The bitrate is averaged over this many segments. */
const BITRATE_SEGMENTS = 4;
/** After a dropout, an encoder may take this long to upload its backlog. */
const CATCH_UP_PERIOD_MS = 30_000;

export interface Feed {
  /** Resolves when playback can start without running out of media. */
  ready: Promise<void>;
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
    Library.isSupported() ? libraryFeed(Library, video, url, audioOnly, lost) : nativeFeed(video, url, lost);
}

function nativeFeed(video: HTMLVideoElement, url: string, lost: () => void): Feed {
  if (video.canPlayType(NATIVE) === "") throw new Problem(415, "no-hls", common.player.noHls);
  video.addEventListener("error", lost, { once: true });
  video.src = url;
  const destroy = () => {
    video.removeEventListener("error", lost);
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
  const hls = new Library({
    enableWorker: false,
    autoStartLoad: false,
    liveSyncDurationCount: HOLD_BACK,
    backBufferLength: 10,
    ...(audioOnly && { loader: audioOnlyLoader(Library) }),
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
  // The playlist's BANDWIDTH is a constant, so the bitrate is measured.
  let recent: { bytes: number; seconds: number }[] = [];
  hls.on(Library.Events.FRAG_LOADED, (_, { frag }) => {
    feed.bytes += frag.stats.total;
    recent = [...recent, { bytes: frag.stats.total, seconds: frag.duration }].slice(-BITRATE_SEGMENTS);
    const sum = (field: "bytes" | "seconds") => recent.reduce((total, segment) => total + segment[field], 0);
    if (sum("seconds") > 0) feed.kbps = Math.round((sum("bytes") * 8) / sum("seconds") / 1000);
  });
  followLiveEdge(Library, hls, video, lost);
  followDropouts(Library, hls, video, feed);
  hls.loadSource(url);
  hls.attachMedia(video);
  return feed;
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
    const position = hls.liveSyncPosition ?? 0;
    if (video.played.length > 0 && position > video.currentTime) video.currentTime = position;
  };
  video.addEventListener("play", resume);
  hls.once(Events.DESTROYING, () => video.removeEventListener("play", resume));
  let newest: { sn: number; cc: number } | undefined;
  hls.on(Events.FRAG_LOADING, (_, { frag: { sn, cc } }) => {
    if (sn === "initSegment" || (newest && sn <= newest.sn)) return;
    // Deferred, because hls.js continues with this segment after the event.
    if (newest?.cc === cc && sn > newest.sn + 1 && !video.paused) queueMicrotask(lost);
    newest = { sn, cc };
  });
}

/** Notices that the playlist has stopped growing, and afterwards skips whatever latency the dropout has added. */
function followDropouts({ Events }: typeof Hls, hls: Hls, video: HTMLVideoElement, feed: Feed): void {
  hls.on(Events.LEVEL_UPDATED, (_, { details: { live, advanced, edge, targetduration } }) => {
    feed.ended ||= !live;
    if (!advanced && edge - video.currentTime < targetduration) feed.starvedAt = performance.now();
  });
  hls.on(Events.FRAG_BUFFERED, (_, { frag }) => {
    const playlist = hls.latestLevelDetails;
    const recent = feed.starvedAt !== undefined && performance.now() - feed.starvedAt < CATCH_UP_PERIOD_MS;
    if (!playlist || !recent || video.paused) return;
    const target = playlist.edge - HOLD_BACK * playlist.targetduration;
    // Only into buffered media: a segment that is loaded out of order may lack a keyframe.
    if (frag.end > target && target - video.currentTime > playlist.targetduration) video.currentTime = target;
  });
}

/** Starts loading at a keyframe. If that is too close to the live edge, as when a broadcast begins, waits for the difference. */
async function join(hls: Hls, audioOnly: boolean): Promise<void> {
  let target = 0;
  let loadedAt = 0;
  const position = await startAt(hls, async ({ fragments, fragmentStart, edge, targetduration, live }) => {
    if (!live) throw new Problem(409, "stream-not-live", "the playlist has ended");
    target = edge - HOLD_BACK * targetduration;
    loadedAt = performance.now();
    return audioOnly ? Math.max(fragmentStart, target) : findKeyframe(fragments, target);
  });
  const waitMs = (position - target) * 1000 - (performance.now() - loadedAt);
  if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
}

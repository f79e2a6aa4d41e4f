/** The page of hls-player.mjs. Plays `?url=` with `?library=`, and posts what it presents. Runs in every browser engine. */
const WIDTH = 32;
const HEIGHT = 18;
const POST_INTERVAL_MS = 500;
const PRELOAD_POLL_INTERVAL_MS = 20;
/** More than two segments of 2 s. */
const PRELOADED_S = 5;

const query = new URLSearchParams(location.search);
const video = document.querySelector("video");
const canvas = Object.assign(document.createElement("canvas"), { width: WIDTH, height: HEIGHT });
const context = canvas.getContext("2d", { willReadFrequently: true });
context.imageSmoothingEnabled = false;

/** @type {[number, number, string][]} */
const frames = [];
/** @type {[number, string][]} */
const captions = [];
let caption = "";
/** @type {string[]} */
const log = [];
/** @type {string | undefined} */
let failure;
let presented = Infinity;
let dropped = 0;

/** @param {unknown} error */
function fail(error) {
  failure ??= String(error);
}

function noteCaption() {
  const cues = [...video.textTracks].filter(({ mode }) => mode === "showing").flatMap(({ activeCues }) => [...activeCues]);
  const text = cues.map((cue) => cue.getCueAsHTML().textContent).join("\n");
  if (text !== caption) captions.push([performance.timeOrigin + performance.now(), text]);
  caption = text;
}

/** Tells the frames that the browser decoded and then dropped from those that never reached it. */
function noteDroppedFrames() {
  const { droppedVideoFrames } = video.getVideoPlaybackQuality();
  if (droppedVideoFrames === dropped) return;
  dropped = droppedVideoFrames;
  log.push(`${Math.round(performance.now())} ${dropped} frames dropped by ${video.currentTime}`);
}

/** @type {VideoFrameRequestCallback} */
function onFrame(now, { presentedFrames }) {
  video.requestVideoFrameCallback(onFrame);
  noteCaption();
  context.drawImage(video, 0, 0, WIDTH, HEIGHT);
  const green = context.getImageData(0, 0, WIDTH, HEIGHT).data.filter((_, index) => index % 4 === 1);
  const pixels = btoa(String.fromCharCode(...green));
  const count = Math.max(1, presentedFrames - presented);
  presented = presentedFrames;
  // The previous callback ran so late that it got this frame instead of its own.
  if (frames.at(-1)?.[2] === pixels) frames.at(-1)[1] += count;
  else frames.push([performance.timeOrigin + now, count - 1, pixels]);
}

/** @type {Record<string, (url: string) => Promise<void>>} */
const libraries = {
  async hls(url) {
    const player = new window.Hls();
    player.on(window.Hls.Events.ERROR, (_, { fatal, details, error }) => {
      log.push(`${details}: ${error.message}`);
      if (fatal) fail(details);
    });
    player.on(window.Hls.Events.SUBTITLE_TRACKS_UPDATED, () => queueMicrotask(() => player.setSubtitleOption({ lang: "en" })));
    player.loadSource(url);
    player.attachMedia(video);
  },
  async shaka(url) {
    window.shaka.polyfill.installAll();
    const player = new window.shaka.Player();
    player.addEventListener("error", ({ detail }) => {
      // The part that was hinted before a dropout never comes. Shaka reports that, and then retries by itself.
      const isLostHint = query.get("flag") === "--dropout" && /\.p[0-9a-f]{8}-\d+\.m4s/.test(detail.data[0]);
      if (isLostHint) log.push(JSON.stringify(detail));
      else fail(JSON.stringify(detail));
    });
    await player.attach(video);
    await player.load(url);
    player.selectTextTrack(player.getTextTracks()[0]);
  },
  async videojs(url) {
    const player = window.videojs(video);
    player.on("error", () => fail(player.error().message));
    player.src({ src: url, type: "application/x-mpegURL" });
  },
  async native(url) {
    const preloads = query.get("flag") === "--preload";
    Object.assign(video, { autoplay: !preloads, preload: "auto", src: url });
    if (!preloads) return;
    while (frames.length === 0 || video.buffered.length === 0 || video.buffered.end(0) < PRELOADED_S) {
      await new Promise((resolve) => setTimeout(resolve, PRELOAD_POLL_INTERVAL_MS));
    }
    await video.play();
  },
};

new PerformanceObserver((list) => {
  const requests = list.getEntries().filter(({ name }) => !name.startsWith(location.origin));
  for (const { startTime, name, responseStatus } of requests) log.push(`${Math.round(startTime)} ${responseStatus} ${name}`);
}).observe({ type: "resource" });
window.addEventListener("error", ({ message }) => fail(message));
video.addEventListener("error", () => fail(`media error ${video.error.code}: ${video.error.message}`));
for (const type of ["playing", "waiting", "seeking"]) {
  video.addEventListener(type, () => log.push(`${Math.round(performance.now())} ${type} at ${video.currentTime}`));
}
video.requestVideoFrameCallback(onFrame);
libraries[query.get("library")](query.get("url")).catch((error) => fail(error.message));
for (;;) {
  await new Promise((resolve) => setTimeout(resolve, POST_INTERVAL_MS));
  noteDroppedFrames();
  const body = JSON.stringify({ frames: frames.splice(0, frames.length - 1), captions: captions.splice(0), log: log.splice(0), failure });
  await fetch("/report", { method: "POST", body });
}

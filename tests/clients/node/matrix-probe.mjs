/**
 * Injected into every tab of the matrix. Records the frames that media elements present and the audio that they play,
 * in the format of `Samples` in tests/trials/src/matrix/browser.rs. It unmutes them, as a viewer would, and judges nothing.
 */
const WIDTH = 32;
const HEIGHT = 18;
const SAMPLE_RATE = 8000;
const STATS_INTERVAL_MS = 330;
const SCAN_INTERVAL_MS = 200;

/** @type {[number, number, string][]} */
const frames = [];
/** @type {{timestamp: number, clock: {offset: number}, samples: string}[]} */
const audio = [];
/** @type {[number, number][]} */
const skews = [];
/** Concealed and all audio samples of the newest WebRTC session. */
let concealment = [0, 0];
/** @type {WeakSet<HTMLMediaElement | MediaStreamTrack>} */
const observed = new WeakSet();
/** @type {Map<string, MediaStream>} */
const captures = new Map();
/** @type {RTCPeerConnection[]} */
const connections = [];

/** @type {(array: Uint8Array | Int16Array) => string} */
const base64 = (array) => btoa(String.fromCharCode.apply(null, new Uint8Array(array.buffer)));

/** @param {HTMLVideoElement} video */
function observeVideo(video) {
  const canvas = new OffscreenCanvas(WIDTH, HEIGHT).getContext("2d", { willReadFrequently: true });
  // Samples the centre of each cell of the pattern.
  canvas.imageSmoothingEnabled = false;
  let presented = Infinity;
  let previousTimestamp;
  /** @type {VideoFrameRequestCallback} */
  const onFrame = (_now, { expectedDisplayTime, presentedFrames }) => {
    if (window.sampleIntervalMs) setTimeout(() => video.requestVideoFrameCallback(onFrame), window.sampleIntervalMs);
    else video.requestVideoFrameCallback(onFrame);
    const frame = new VideoFrame(video);
    const repeated = frame.timestamp === previousTimestamp;
    const count = presentedFrames - presented;
    previousTimestamp = frame.timestamp;
    presented = presentedFrames;
    canvas.drawImage(frame, 0, 0, WIDTH, HEIGHT);
    frame.close();
    if (repeated && frames.length > 0) {
      // The previous callback ran so late that it got this frame instead of its own.
      frames.at(-1)[1] += Math.max(0, count);
      return;
    }
    const { data } = canvas.getImageData(0, 0, WIDTH, HEIGHT);
    const gray = new Uint8Array(WIDTH * HEIGHT).map((_, pixel) => data[pixel * 4 + 1]);
    frames.push([expectedDisplayTime, Math.max(0, count - 1), base64(gray)]);
  };
  video.requestVideoFrameCallback(onFrame);
}

/**
 * @param {HTMLMediaElement} element
 * @param {MediaStreamTrack} track
 * @returns {Promise<void>}
 */
async function observeAudio(element, track) {
  // The chunk that arrives with the least delay relates the track's timestamps to the page's clock.
  const clock = { offset: Infinity };
  const latency = window.outputLatencyMs[element.srcObject ? "interactive" : "playback"];
  let position = 0;
  for await (const chunk of new MediaStreamTrackProcessor({ track, maxBufferSize: 500 }).readable) {
    const timestamp = chunk.timestamp / 1000;
    clock.offset = Math.min(clock.offset, performance.now() + latency - timestamp);
    const [left, right] = stereo(chunk);
    const samples = [];
    // The test signal has nothing above 4 kHz, so decimation needs no filter.
    for (; position < left.length; position += chunk.sampleRate / SAMPLE_RATE) {
      samples.push(left[Math.floor(position)] * 32767, right[Math.floor(position)] * 32767);
    }
    position -= left.length;
    chunk.close();
    const audible = !element.paused && !element.muted && element.readyState >= element.HAVE_CURRENT_DATA;
    if (audible) audio.push({ timestamp, clock, samples: base64(Int16Array.from(samples)) });
  }
}

/**
 * @param {AudioData} chunk mono, stereo or 5.1
 * @returns {Float32Array[]} what two loudspeakers play
 */
function stereo(chunk) {
  const planes = Array.from({ length: chunk.numberOfChannels }, (_, planeIndex) => {
    const plane = new Float32Array(chunk.numberOfFrames);
    chunk.copyTo(plane, { planeIndex, format: "f32-planar" });
    return plane;
  });
  if (planes.length < 6) return [planes[0], planes[1] ?? planes[0]];
  return [0, 1].map((side) => planes[side].map((front, i) => front + Math.SQRT1_2 * (planes[2][i] + planes[4 + side][i])));
}

/**
 * Every `loadedmetadata` event adds tracks to a capture, and only the newest one gets the element's audio.
 * @type {(element: HTMLMediaElement) => MediaStreamTrack[]}
 */
function audioTracks(element) {
  if (element.srcObject) return element.srcObject.getAudioTracks();
  if (element.readyState < element.HAVE_METADATA) return [];
  if (!captures.has(element.currentSrc)) captures.set(element.currentSrc, element.captureStream());
  const capture = captures.get(element.currentSrc);
  for (const track of capture.getVideoTracks()) track.stop();
  return capture.getAudioTracks();
}

/**
 * Records how far Chromium knows its audio playout to lag behind its video playout, on the clock of the sender reports.
 * @param {RTCPeerConnection} pc
 * @returns {Promise<void>}
 */
async function observeSkew(pc) {
  while (pc.connectionState !== "closed") {
    const playout = {};
    for (const stats of (await pc.getStats()).values()) {
      if (stats.type === "inbound-rtp") playout[stats.kind] = stats.estimatedPlayoutTimestamp;
      if (stats.totalSamplesReceived) concealment = [stats.concealedSamples, stats.totalSamplesReceived];
    }
    if (playout.audio && playout.video) skews.push([performance.now(), playout.video - playout.audio]);
    await new Promise((resolve) => setTimeout(resolve, STATS_INTERVAL_MS));
  }
}

window.RTCPeerConnection = class extends RTCPeerConnection {
  /** @param {RTCConfiguration} [configuration] */
  constructor(configuration) {
    super(configuration);
    connections.push(this);
    if (!window.videoOnly) void observeSkew(this);
  }
};

const counts = { restarts: 0, deletions: 0 };
document.addEventListener("emptied", () => counts.restarts++, true);
/** @type {string | null} */
let edgeId = null;
const originalFetch = window.fetch;
window.fetch = async (resource, options) => {
  const response = await originalFetch(resource, options);
  if (options?.method === "DELETE" && response.ok) counts.deletions++;
  if (response.status === 201 || response.url.includes(".push?")) edgeId = response.headers.get("x-keystone-edge") ?? edgeId;
  return response;
};

if (location.hash === "#without-webrtc") Reflect.deleteProperty(window, "RTCPeerConnection");
if (location.hash === "#choose-webrtc") {
  // As a viewer does in the player's settings. What played before does not count.
  const timer = setInterval(() => {
    frames.length = 0;
    const choice = document.querySelector("input[name=playback][value=webrtc]");
    if (choice?.checked) clearInterval(timer);
    (choice && !choice.checked ? choice : document.querySelector(".stage .settings > button"))?.click();
  }, 10);
}

function scan() {
  for (const element of document.querySelectorAll("video, audio")) {
    element.muted = false;
    if (element instanceof HTMLVideoElement && !observed.has(element)) observeVideo(element);
    // The bare HLS player is judged by its video, and capturing audio would slow it down.
    for (const track of "Hls" in window || window.videoOnly ? [] : audioTracks(element)) {
      if (track.readyState === "live" && !observed.has(track)) void observeAudio(element, track);
      observed.add(track);
    }
    observed.add(element);
  }
}
setInterval(scan, SCAN_INTERVAL_MS);
// The first frame can come sooner than the next scan.
document.addEventListener("loadstart", scan, true);

/** @type {() => string} What was recorded since the last call, as JSON. */
window.takeSamples = () => {
  return JSON.stringify({
    frames: frames.splice(0),
    audio: audio.splice(0).map(({ timestamp, clock, samples }) => [timestamp + clock.offset, samples]),
    skews: skews.splice(0),
    concealment,
    now: performance.now(),
    time_origin: performance.timeOrigin,
    ...window.clients?.report,
    player: {
      ...counts,
      edge_id: edgeId,
      hls: "Hls" in window || document.querySelector(".stage[data-way=hls]") !== null,
      answer: connections.findLast((pc) => pc.connectionState === "connected")?.remoteDescription.sdp,
      phase: document.querySelector(".stage[data-phase]")?.dataset.phase,
      limitation: document.querySelector("[data-limitation]")?.dataset.limitation,
      aspect: [...document.querySelectorAll("video")].reduce((_, video) => video.videoWidth / video.videoHeight || 0, 0),
      height: document.querySelector("video")?.videoHeight,
      unpainted_frames: document.querySelector("video")?.getVideoPlaybackQuality().droppedVideoFrames,
      captions_button: document.querySelector(".stage button[aria-label*=caption i]") !== null,
    },
  });
};

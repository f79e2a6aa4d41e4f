/**
 * Bare WHEP and hls.js viewers of the test signal, which record what they play. Bundled by driver.mjs.
 * The format is that of `Recording` in bench/src/browser/recording.rs. Times are Unix milliseconds.
 */
import { holdLatency, LIVE_CONFIG } from "../../../web/src/play/hls-tuning.ts";

const STATS_INTERVAL_MS = 330;
/** The signal's top row holds the frame number as a Gray code, from the lowest bit. */
const NUMBER_BITS = 16;
const PATTERN_ROWS = 18;
/** The left channel has a constant tone, and a higher beep at the start of each second. */
const TONE_HZ = 700;
const NOTCH_SPACING = 8;
const BEEP_THRESHOLD = 0.25;
const BEEP_GAP_MS = 500;

/**
 * @typedef {object} Recording
 * @property {[number, number, number, number | null, number | null][]} frames time, height, frames presented so far, frame number, and time of arrival
 * @property {[number, number, number, number | null][]} audio time, concealed milliseconds and lost packets so far, and the lead of video
 * @property {number[]} beeps
 * @property {string[]} failures
 */

/** @type {{recording: Recording, stop: () => unknown}[]} */
const viewers = [];
/** @type {(pageTime?: number) => number} */
const unix = (pageTime = performance.now()) => performance.timeOrigin + pageTime;
const canvas = new OffscreenCanvas(NUMBER_BITS, 1).getContext("2d", { willReadFrequently: true });
canvas.imageSmoothingEnabled = false;
const output = new AudioContext({ latencyHint: "interactive" });

/** @type {(video: HTMLVideoElement) => number} */
function frameNumber(video) {
  const frame = new VideoFrame(video);
  canvas.drawImage(frame, 0, 0, NUMBER_BITS, PATTERN_ROWS);
  frame.close();
  const { data } = canvas.getImageData(0, 0, NUMBER_BITS, 1);
  let number = 0;
  for (let bit = NUMBER_BITS - 1; bit >= 0; bit--) number = (number << 1) | ((number & 1) ^ Number(data[4 * bit + 1] > 128));
  return number;
}

/** @type {(inspect: boolean) => {video: HTMLVideoElement, recording: Recording}} */
function createScreen(inspect) {
  const video = document.body.appendChild(Object.assign(document.createElement("video"), { autoplay: true, width: 32 }));
  const recording = { frames: [], audio: [], beeps: [], failures: [] };
  /** @type {VideoFrameRequestCallback} */
  const onFrame = (_now, { expectedDisplayTime, height, presentedFrames, receiveTime }) => {
    video.requestVideoFrameCallback(onFrame);
    recording.frames.push([unix(expectedDisplayTime), height, presentedFrames, inspect ? frameNumber(video) : null, receiveTime ? unix(receiveTime) : null]);
  };
  video.requestVideoFrameCallback(onFrame);
  return { video, recording };
}

/** @type {(track: MediaStreamTrack, beeps: number[]) => Promise<void>} */
async function recordBeeps(track, beeps) {
  // The chunk that arrives with the least delay relates the track's timestamps to the page's clock.
  let offset = Infinity;
  let loudAt = -Infinity;
  for await (const chunk of new MediaStreamTrackProcessor({ track, maxBufferSize: 500 }).readable) {
    const left = new Float32Array(chunk.numberOfFrames);
    const start = chunk.timestamp / 1000;
    const rate = chunk.sampleRate;
    chunk.copyTo(left, { planeIndex: 0, format: "f32-planar" });
    chunk.close();
    offset = Math.min(offset, unix() - start);
    const notch = 2 * Math.cos((2 * Math.PI * TONE_HZ * NOTCH_SPACING) / rate);
    const index = left.findIndex((sample, i) => Math.abs(sample - notch * left[i + NOTCH_SPACING] + left[i + 2 * NOTCH_SPACING]) > BEEP_THRESHOLD);
    if (index < 0) continue;
    if (start - loudAt > BEEP_GAP_MS) beeps.push(start + (1000 * index) / rate + offset + 1000 * output.outputLatency);
    loudAt = start;
  }
}

/** @type {(pc: RTCPeerConnection, samples: Recording["audio"]) => Promise<void>} */
async function recordStats(pc, samples) {
  while (pc.connectionState !== "closed") {
    const inbound = [...(await pc.getStats()).values()].filter(({ type }) => type === "inbound-rtp");
    const { audio, video } = Object.fromEntries(inbound.map((stats) => [stats.kind, stats]));
    const lead = video?.estimatedPlayoutTimestamp - audio?.estimatedPlayoutTimestamp;
    if (audio) samples.push([unix(), audio.concealedSamples / 48, audio.packetsLost, Number.isNaN(lead) ? null : lead]);
    await new Promise((resolve) => setTimeout(resolve, STATS_INTERVAL_MS));
  }
}

/**
 * @param {string} url
 * @param {number | null} relayPort on loopback; replaces the answer's candidates
 * @param {boolean} inspect whether to read frame numbers and beeps
 * @returns {Promise<number>} the viewer's id
 */
export async function whep(url, relayPort, inspect) {
  const { video, recording } = createScreen(inspect);
  const pc = new RTCPeerConnection({ bundlePolicy: "max-bundle" });
  const tracks = ["audio", "video"].map((kind) => pc.addTransceiver(kind, { direction: "recvonly" }).receiver.track);
  video.srcObject = new MediaStream(tracks);
  pc.onconnectionstatechange = () => pc.connectionState === "failed" && recording.failures.push("the connection failed");
  const sdp = (await pc.createOffer()).sdp.replace("useinbandfec=1", "useinbandfec=1;stereo=1");
  await pc.setLocalDescription({ type: "offer", sdp });
  const response = await fetch(url, { method: "POST", headers: { "content-type": "application/sdp" }, body: sdp });
  const answer = await response.text();
  if (response.status !== 201) throw new Error(`WHEP answers ${response.status}: ${answer}`);
  const relayed = answer.replace(/(a=candidate:.*\r\n)+/g, `a=candidate:0 1 udp 2130706431 127.0.0.1 ${relayPort} typ host\r\n`);
  await pc.setRemoteDescription({ type: "answer", sdp: relayPort ? relayed : answer });
  void recordStats(pc, recording.audio);
  if (inspect) void recordBeeps(tracks[0], recording.beeps);
  const stop = async () => {
    const { status } = await fetch(new URL(response.headers.get("location"), url), { method: "DELETE" });
    if (status >= 400) recording.failures.push(`DELETE answers ${status}`);
    pc.close();
    video.remove();
  };
  return viewers.push({ recording, stop }) - 1;
}

/**
 * Nothing handles the player's errors or reloads it.
 * @param {string} url
 * @param {boolean} tuned whether to use the watch page's settings instead of the defaults
 * @returns {number} the viewer's id
 */
export function hls(url, tuned) {
  const { video, recording } = createScreen(false);
  const player = new window.Hls(tuned ? LIVE_CONFIG : {});
  if (tuned) holdLatency(player, video);
  player.on(window.Hls.Events.ERROR, (_, { fatal, details }) => fatal && recording.failures.push(details));
  player.loadSource(url);
  player.attachMedia(video);
  return viewers.push({ recording, stop: () => player.destroy() }) - 1;
}

/** @type {(id: number) => boolean} */
export const isPlaying = (id) => viewers[id].recording.frames.length > 1;

/** @type {(id: number) => Promise<unknown[]>} Ends the session, and returns its recording. */
export async function close(id) {
  await viewers[id].stop();
  const { frames, audio, beeps, failures } = viewers[id].recording;
  return [frames, audio, beeps, failures];
}

/** Bare WHEP and HLS players and a WHIP publisher. Bundled by driver.mjs. */
import { WHIPClient } from "whip-whep/whip.js";
import { holdLatency, LIVE_CONFIG } from "../../../web/src/play/hls-tuning.ts";

/** Pixels per cell of the pattern, in each direction. */
const SCALE = 10;
const AUDIO_CHUNK_MS = 10;

/** @type {() => Promise<unknown>} Ends the session. */
export let stop = async () => {};

/**
 * @param {string} url
 * @returns {Promise<void>}
 */
export async function whep(url) {
  const pc = new RTCPeerConnection({ bundlePolicy: "max-bundle" });
  // One element for each track, because an element with both stays silent until video arrives.
  for (const kind of ["audio", "video"]) {
    const { track } = pc.addTransceiver(kind, { direction: "recvonly" }).receiver;
    document.body.append(Object.assign(document.createElement(kind), { autoplay: true, width: 64, srcObject: new MediaStream([track]) }));
  }
  // Chromium mixes Opus down to mono unless its own offer asks for stereo.
  const sdp = (await pc.createOffer()).sdp.replace("useinbandfec=1", "useinbandfec=1;stereo=1");
  await pc.setLocalDescription({ type: "offer", sdp });
  const response = await fetch(url, { method: "POST", headers: { "content-type": "application/sdp" }, body: sdp });
  if (response.status !== 201) throw new Error(`WHEP answers ${response.status}`);
  await pc.setRemoteDescription({ type: "answer", sdp: await response.text() });
  stop = () => fetch(new URL(response.headers.get("location"), url), { method: "DELETE" }).finally(() => pc.close());
}

/** @type {{opened?: number, errors: string[]}} When hls.js was started, and its fatal errors and failed requests. */
export const report = { errors: [] };

/**
 * Plays with hls.js and no error handling. driver.mjs loads the library first.
 * @param {string} url
 * @param {boolean} [tuned] whether to use the watch page's settings instead of the defaults
 */
export function hls(url, tuned) {
  report.opened = performance.now();
  const video = document.body.appendChild(Object.assign(document.createElement("video"), { autoplay: true, width: 64 }));
  const player = new window.Hls(tuned ? LIVE_CONFIG : {});
  if (tuned) holdLatency(player, video);
  player.on(window.Hls.Events.ERROR, (_, { fatal, details, response }) => {
    if (fatal || response?.code >= 400) report.errors.push(`${details} ${response?.code ?? ""}`);
  });
  player.loadSource(url);
  player.attachMedia(video);
  stop = async () => player.destroy();
}

/**
 * @typedef {object} Signal The test signal, which takes the place of camera and microphone.
 * @property {string} video greyscale frames in Base64
 * @property {number} width
 * @property {number} height
 * @property {number} frameRate
 * @property {string} audio 16-bit interleaved samples in Base64
 * @property {number} sampleRate
 * @property {number} channels
 * @property {"h264" | "vp8" | "simulcast"} encoding
 */

/**
 * @param {string} url
 * @param {string} token
 * @param {Signal} signal
 * @returns {Promise<void>}
 */
export async function whip(url, token, { video, width, height, frameRate, audio, sampleRate, channels, encoding }) {
  const [pixels, samples] = [video, audio].map((text) => Uint8Array.from(atob(text), (byte) => byte.charCodeAt(0)));
  const [microphone, camera] = ["audio", "video"].map((kind) => new MediaStreamTrackGenerator({ kind }));
  const streams = [new MediaStream([microphone, camera])];
  const pc = new RTCPeerConnection({ bundlePolicy: "max-bundle" });
  pc.addTransceiver(microphone, { direction: "sendonly", streams });
  const layers = [2, 1].map((scaleResolutionDownBy) => ({ rid: `by${scaleResolutionDownBy}`, scaleResolutionDownBy }));
  const [scale, sendEncodings] = encoding === "simulcast" ? [2 * SCALE, layers] : [SCALE, []];
  const transceiver = pc.addTransceiver(camera, { direction: "sendonly", streams, sendEncodings });
  const { codecs } = RTCRtpSender.getCapabilities("video");
  if (encoding === "vp8") transceiver.setCodecPreferences(codecs.filter(({ mimeType }) => /vp8|rtx/i.test(mimeType)));
  const client = new WHIPClient();
  await client.publish(pc, url, token);
  stop = () => client.stop();

  const start = performance.now();
  const codedWidth = width * scale;
  const codedHeight = height * scale;
  const image = new Uint8Array((codedWidth * codedHeight * 3) / 2).fill(128);
  void feed(camera, start, 1000 / frameRate, (index, timestamp) => {
    for (let y = 0; y < codedHeight; y++) {
      const row = (index * height + Math.floor(y / scale)) * width;
      for (let x = 0; x < codedWidth; x++) image[y * codedWidth + x] = pixels[row + Math.floor(x / scale)];
    }
    return new VideoFrame(image, { format: "I420", codedWidth, codedHeight, timestamp });
  });
  const numberOfFrames = (sampleRate * AUDIO_CHUNK_MS) / 1000;
  // A microphone delivers a chunk when its last sample has been recorded.
  void feed(microphone, start + AUDIO_CHUNK_MS, AUDIO_CHUNK_MS, (index, timestamp) => {
    const data = new Int16Array(samples.buffer, index * numberOfFrames * channels * 2, numberOfFrames * channels);
    return new AudioData({ format: "s16", sampleRate, numberOfFrames, numberOfChannels: channels, timestamp, data });
  });
}

/**
 * Writes to a track in real time, until the tab is closed.
 * @param {MediaStreamTrackGenerator} track
 * @param {number} start
 * @param {number} intervalMs
 * @param {(index: number, timestamp: number) => VideoFrame | AudioData} make
 * @returns {Promise<never>}
 */
async function feed(track, start, intervalMs, make) {
  const writer = track.writable.getWriter();
  for (let index = 0; ; index++) {
    const due = start + index * intervalMs;
    if (due > performance.now()) await new Promise((resolve) => setTimeout(resolve, due - performance.now()));
    await writer.write(make(index, Math.round(due * 1000)));
  }
}

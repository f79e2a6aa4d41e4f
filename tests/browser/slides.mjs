/** What a presenter shows and says, and how to recognise it in decoded video and audio. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";

export const SLIDES_TITLE = "Quarterly slides";
/** In Hz. */
export const TONES = { microphone: 500, screen: 3000 };
/** As fine as the strokes of small text. */
const FINE_LINES = "repeating-linear-gradient(90deg, #000 0 2px, #fff 2px 4px) top / 100% 24px no-repeat";
const BACKGROUNDS = { blue: "#1b3fa0", red: `${FINE_LINES} #a01b2b` };
/** As shares of the picture: a bare part of the slide, and of the camera's corner. Chromium's fake camera is green. */
const PROBES = [
  [0.3, 0.92],
  [0.77, 0.92],
];

const SLIDE = `<title>${SLIDES_TITLE}</title>
<body style="margin: 8vh 8vw; color: white; font: 4vh/1.7 sans-serif">
<h1>The quarter in review</h1>
<ul><li>Two new offices<li>Shorter delivery times<li>What comes next</ul>
<p style="font-size: 14px">Small print: all figures are provisional.</p>`;

/** A tab with a still slide and a tone. Its shape is not the camera's. */
export async function openSlides(context) {
  const page = await context.newPage();
  await page.setViewportSize({ width: 960, height: 720 });
  await page.setContent(SLIDE);
  await showSlide(page, "blue");
  await page.evaluate((frequency) => {
    const audio = new AudioContext();
    const oscillator = new OscillatorNode(audio, { frequency });
    oscillator.connect(new GainNode(audio, { gain: 0.2 })).connect(audio.destination);
    oscillator.start();
  }, TONES.screen);
  return page;
}

export function showSlide(page, colour) {
  return page.evaluate((value) => document.body.style.setProperty("background", value), BACKGROUNDS[colour]);
}

/** Runs in the studio. Chromium's fake microphone only beeps, so it is replaced by a tone. The camera is smaller than the slides, so the picture changes size. */
export function presenterDevices(frequency) {
  const getUserMedia = navigator.mediaDevices?.getUserMedia.bind(navigator.mediaDevices);
  if (!getUserMedia) return;
  navigator.mediaDevices.getUserMedia = async (constraints) => {
    const media = await getUserMedia({ ...constraints, video: constraints.video && { width: 640, height: 360 } });
    if (!constraints.audio) return media;
    media.getAudioTracks()[0].stop();
    const audio = new AudioContext();
    const destination = audio.createMediaStreamDestination();
    const oscillator = new OscillatorNode(audio, { frequency });
    oscillator.connect(new GainNode(audio, { gain: 0.2 })).connect(destination);
    oscillator.start();
    const [microphone] = destination.stream.getAudioTracks();
    window.firstMicrophone ??= microphone;
    return new MediaStream([...media.getVideoTracks(), microphone]);
  };
}

/** Its source text also runs in the page. */
function colourName([red, green, blue]) {
  const [[name, most], [, second]] = Object.entries({ red, green, blue }).sort((a, b) => b[1] - a[1]);
  if (most < 20) return "black";
  return most - second > 40 ? name : "mixed";
}

/** Runs in the page: RGBA of a part of the decoded frame, whose position is given as shares. */
function pixels([x, y], width = 1, height = 1) {
  const video = document.querySelector(".stage video");
  if (!video?.videoWidth) return [];
  const context = new OffscreenCanvas(width, height).getContext("2d");
  context.drawImage(video, -Math.round(x * video.videoWidth), -Math.round(y * video.videoHeight));
  return [...context.getImageData(0, 0, width, height).data];
}

/** Prepares a viewer's page for the functions below. */
export const addProbes = (page) => page.addInitScript(`window.colourName = ${colourName}; window.pixels = ${pixels};`);

/** Waits for a frame with these colours in the slide's place and in the corner. */
export function sees(page, main, corner = main) {
  return page.waitForFunction(
    ([probes, wanted]) => probes.every((probe, index) => window.colourName(window.pixels(probe)) === wanted[index]),
    [PROBES, [main, corner]],
    { polling: 200 },
  );
}

/** Waits until the red slide's fine lines have three quarters of their contrast, in a frame of full size. */
export function seesFineLines(page) {
  const isSharp = () => {
    const { videoWidth, videoHeight } = document.querySelector(".stage video");
    const green = window.pixels([0.4, 0.01], 64).filter((_, index) => index % 4 === 1);
    return videoWidth === 1280 && videoHeight === 720 && Math.max(...green) - Math.min(...green) > 190;
  };
  return page.waitForFunction(isSharp, undefined, { polling: 200 });
}

/** Waits until the camera's corner has shown several pictures, which a repeated frame would not. */
export async function seesCameraMove(page) {
  const state = await page.evaluateHandle(() => ({ moves: 0, last: [] }));
  const hasMoved = (seen) => {
    const now = window.pixels([0.81, 0.76], 128, 128);
    if (seen.last.filter((value, index) => Math.abs(value - now[index]) > 60).length > 100) seen.moves++;
    seen.last = now;
    return seen.moves >= 5;
  };
  await page.waitForFunction(hasMoved, state, { polling: 300 });
}

/** Waits until a WebRTC viewer has heard these sources, and no others, several times in a row. */
export async function hears(page, ...sources) {
  const state = await page.evaluateHandle(() => {
    const audio = new AudioContext();
    const analyser = new AnalyserNode(audio, { smoothingTimeConstant: 0 });
    audio.createMediaStreamSource(document.querySelector(".stage video").srcObject).connect(analyser);
    return { audio, analyser, matches: 0 };
  });
  const isHeard = ([heard, tones, wanted]) => {
    const AUDIBLE_DB = -60;
    const levels = new Float32Array(heard.analyser.frequencyBinCount);
    heard.analyser.getFloatFrequencyData(levels);
    const level = (frequency) => levels[Math.round((frequency * heard.analyser.fftSize) / heard.audio.sampleRate)];
    const audible = Object.keys(tones).filter((name) => level(tones[name]) > AUDIBLE_DB);
    heard.matches = audible.join() === wanted ? heard.matches + 1 : 0;
    return heard.matches >= 5;
  };
  await page.waitForFunction(isHeard, [state, TONES, sources.join()], { polling: 100 });
  await state.evaluate(({ audio }) => audio.close());
}

/** Decodes all of a file, and fails on any error of the decoder. */
async function decode(url, options) {
  const args = ["-v", "error", "-i", url, ...options.split(" "), "-"];
  const { stdout, stderr } = await promisify(execFile)("ffmpeg", args, { encoding: "buffer", maxBuffer: 2 ** 28 });
  assert.equal(String(stderr), "");
  return stdout;
}

/** The probed colours of a file's frames, such as `blue green`, without repetitions. */
export async function picturesIn(url) {
  const SIDE = 100;
  const FRAME_BYTES = SIDE * SIDE * 3;
  const frames = await decode(url, `-an -r 10 -s ${SIDE}x${SIDE} -pix_fmt rgb24 -f rawvideo`);
  const offsets = PROBES.map(([x, y]) => 3 * Math.round(y * SIDE * SIDE + x * SIDE));
  const pictures = [];
  for (let start = 0; start < frames.length; start += FRAME_BYTES)
    pictures.push(offsets.map((offset) => colourName(frames.subarray(start + offset))).join(" "));
  return pictures.filter((picture, index) => picture !== pictures[index - 1]);
}

/** The sizes of a file's decoded keyframes, such as `1280x720`. */
export async function sizesIn(url) {
  const args = "-v error -select_streams v -skip_frame nokey -show_entries frame=width,height -of json".split(" ");
  const { stdout } = await promisify(execFile)("ffprobe", [...args, url]);
  return JSON.parse(stdout).frames.map(({ width, height }) => `${width}x${height}`);
}

/** Whether a file has this tone for at least a second. */
export async function hasTone(url, frequency) {
  const RATE = 8_000;
  const samples = await decode(url, `-vn -af bandpass=f=${frequency}:w=20 -ac 1 -ar ${RATE} -f u8`);
  return samples.filter((sample) => Math.abs(sample - 128) > 10).length > RATE;
}

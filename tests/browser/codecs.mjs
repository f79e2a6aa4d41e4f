/** Video that is not H.264, and a second language, live and recorded. Needs the FFmpeg of `scripts/setup.sh`. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { open, plays, pressControl } from "./browser.mjs";
import { pattern } from "./pattern.mjs";
import { prepare, press, shows } from "./player.mjs";

const PYTHON = fileURLToPath(new URL("../../.keystone/venv/bin/python", import.meta.url));
const TONES_HZ = { en: 440, de: 1000 };

/**
 * @typedef {import("playwright-core").Page} Page
 * @typedef {import("./fixtures.mjs").Run} Run
 */

/**
 * Publishes by Enhanced RTMP, with a tone for each language.
 * @type {(run: Run, url: string, video: string) => import("node:child_process").ChildProcess}
 */
function publish({ browser }, url, video) {
  const program = String(
    execFileSync(PYTHON, ["-c", "import imageio_ffmpeg; print(imageio_ffmpeg.get_ffmpeg_exe())"]),
  ).trim();
  const inputs = `-v error -re -i - -re -f lavfi -i sine=${TONES_HZ.de} -map 0:v -map 0:a -map 1`;
  const args = `${inputs} ${video} -g 25 -c:a aac -aac_coder fast -metadata languages=en,de -f flv ${url}`;
  const ffmpeg = spawn(program, args.split(" "), { stdio: ["pipe", "ignore", "ignore"] });
  // The encoder is stopped before it has read everything.
  ffmpeg.stdin.on("error", () => undefined).end(pattern(120, "-g 50"));
  browser.on("disconnected", () => ffmpeg.kill("SIGKILL"));
  return ffmpeg;
}

/** @type {(page: Page, language: "en" | "de") => Promise<void>} Waits until the player's audio is that language's tone. */
async function hears(page, language) {
  const isAudible = (/** @type {number} */ hz) => {
    const video = document.querySelector(".stage video");
    video.muted = false;
    if (video.readyState < video.HAVE_CURRENT_DATA) return false;
    window.audio ??= new AudioContext();
    const source = video.srcObject ?? video.currentSrc;
    if (window.probe?.source !== source) {
      const input = window.audio.createMediaStreamSource(video.srcObject ?? video.captureStream());
      window.probe = { source, input, analyser: input.connect(window.audio.createAnalyser()) };
    }
    const levels = new Float32Array(window.probe.analyser.frequencyBinCount);
    window.probe.analyser.getFloatFrequencyData(levels);
    return Math.abs((levels.indexOf(Math.max(...levels)) * window.audio.sampleRate) / 2 / levels.length - hz) < 50;
  };
  await page.waitForFunction(isAudible, TONES_HZ[language], { polling: 200 });
}

/** @type {(page: Page) => Promise<void>} */
async function openSettings(page) {
  if (!(await page.locator(".options").isVisible())) await pressControl(page, "Settings");
}

/** @type {(page: Page, language: "en" | "de") => Promise<void>} */
async function choose(page, language) {
  await openSettings(page);
  await page.getByLabel("Audio language").selectOption(language);
  await hears(page, language);
}

/** @type {(page: Page) => Promise<void>} */
async function rewind(page) {
  await page.locator(".seek input").focus();
  await press(page, "k", "Home");
  await shows(page, "recording", (seconds) => seconds < 3);
  await press(page, "k");
  await plays(page, 100);
}

/** @type {(run: Run) => Promise<void>} */
export async function codecs(run) {
  await decodable(run);
  await undecodable(run);
  await settings(run);
}

/** @type {(run: Run) => Promise<void>} */
async function settings(run) {
  const { base, step, shot } = run;
  step("the owner chooses H.264, and finds OBS's configuration");
  const { id, owner } = await prepare(run);
  await owner.goto(`${base}/streams/${id}/settings`);
  await owner.getByLabel("HEVC, AV1 and VP9 video").selectOption("h264");
  await owner.getByRole("button", { name: "Save" }).click();
  await owner.getByText("Saved.").waitFor();
  await owner.reload();
  assert.equal(await owner.getByLabel("HEVC, AV1 and VP9 video").inputValue(), "h264");
  await shot(owner, "video-setting");
  await owner.goto(`${base}/streams/${id}/encoder`);
  await owner.getByText("Several qualities from OBS").click();
  const config = JSON.parse(await owner.locator("details pre").textContent());
  assert.deepEqual(
    config.encoder_configurations.map(({ height }) => height),
    [1080, 720, 360],
  );
  await shot(owner, "multitrack");
}

/** @type {(run: Run) => Promise<void>} */
async function decodable(run) {
  const { browser, base, said, step, shot } = run;
  step("VP9 plays unconverted, in either language");
  const { id, url } = await prepare(run);
  const encoder = publish(run, url, "-c:v libvpx-vp9 -deadline realtime -cpu-used 8");
  const page = await open(browser, said);
  const converted = [];
  page.on(
    "response",
    (response) => response.ok() && /h264|\/whep\//.test(response.url()) && converted.push(response.url()),
  );
  await page.goto(`${base}/watch/${id}`);
  await shows(page, "hls", (seconds) => seconds > 8);
  await hears(page, "en");
  await choose(page, "de");
  await shot(page, "player-languages");

  step("its recording keeps the language, and offers the other");
  await rewind(page);
  await hears(page, "de");
  await choose(page, "en");
  assert.deepEqual(converted, []);
  await page.close();
  encoder.kill();
}

/** @type {(run: Run) => Promise<void>} */
async function undecodable(run) {
  const { browser, base, said, step } = run;
  step("a browser without HEVC plays the copy by WebRTC, in the link's language");
  const { id, url, end } = await prepare(run);
  publish(run, url, "-c:v libx265 -preset ultrafast -tune zerolatency");
  const page = await open(browser, said);
  // Chromium decodes HEVC where the machine has hardware for it.
  await page.addInitScript(() => {
    const { isTypeSupported } = MediaSource;
    MediaSource.isTypeSupported = (type) => !/hvc1|hev1/.test(type) && isTypeSupported(type);
  });
  await page.goto(`${base}/watch/${id}?audio=de`);
  await shows(page, "webrtc", (seconds) => seconds > 8);
  await hears(page, "de");
  await choose(page, "en");

  step("and by HLS");
  await openSettings(page);
  await page.getByRole("radio", { name: /^Smooth/ }).check();
  await shows(page, "hls");
  await choose(page, "de");

  step("the HEVC recording is converted for it");
  await rewind(page);
  await hears(page, "de");
  await end();
  await page.goto(`${base}${await page.locator(".card a").getAttribute("href")}?t=6`);
  assert.ok((await shows(page, "recording")) > 5.5, "it starts before the link's time");
}

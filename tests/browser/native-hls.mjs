/** Chromium's built-in HLS player joins a new broadcast from x264's defaults, in both segment formats. Needs ffmpeg. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { open, PATIENCE } from "./browser.mjs";
import { until } from "./element.mjs";
import { account, serve } from "./site.mjs";

const INPUT = "-v error -nostdin -re -f lavfi -i testsrc=s=64x48:r=30 -f lavfi -i sine";
const OUTPUT = "-pix_fmt yuv420p -c:v libx264 -c:a aac -f flv";
/** Ten seconds. */
const FRAMES = 300;
/** Includes the wait for three GOPs of x264. */
const PLAY_TIMEOUT_MS = 2 * PATIENCE;

/** @param {import("./fixtures.mjs").Run} run */
export async function nativeHls({ browser, base, said, step }) {
  const api = await account(base);
  const { stream, ingest } = await api("POST", "streams", { title: "Built-in player", visibility: "public" });
  const ffmpeg = spawn("ffmpeg", [...`${INPUT} ${OUTPUT}`.split(" "), ingest.rtmp], { stdio: "ignore" });
  browser.on("disconnected", () => ffmpeg.kill("SIGKILL"));
  const video = (query) => `<video autoplay muted width="64" src="${base}/live/${stream.id}.m3u8${query}"></video>`;
  const site = await serve(browser, video("") + video("?format=ts"));
  const page = await open(browser, said);
  await until("the broadcast", async () => (await api("GET", `streams/${stream.id}`)).live);

  step("both play");
  await page.goto(site, { waitUntil: "domcontentloaded" });
  await page.waitForFunction(
    (frames) =>
      [...document.querySelectorAll("video")].every(
        (video) => video.error || video.getVideoPlaybackQuality().totalVideoFrames >= frames,
      ),
    FRAMES,
    { timeout: PLAY_TIMEOUT_MS, polling: 250 },
  );
  const errors = await page.$$eval("video", (all) => all.flatMap(({ src, error }) => (error ? [`${src}: ${error.message}`] : [])));
  assert.deepEqual(errors, []);
}

/**
 * Plays live playlists in Chromium's built-in player, and fails unless each shows ten seconds of video at 30 fps.
 *
 *     node native-hls.mjs URL…
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import { launchChromium } from "./chromium.mjs";

const FRAMES = 300;
/** Includes the wait for three GOPs of x264. */
const PLAY_TIMEOUT_MS = 60_000;

const urls = process.argv.slice(2);
const html = urls.map((url) => `<video autoplay muted width="64" src="${url}"></video>`).join("");
const server = http.createServer((_, response) => response.setHeader("content-type", "text/html").end(html));
await once(server.listen(0, "127.0.0.1"), "listening");
const browser = await launchChromium([]);
try {
  const page = await browser.newPage();
  await page.goto(`http://127.0.0.1:${server.address().port}/`, { waitUntil: "domcontentloaded" });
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
} finally {
  await browser.close();
  server.close();
}

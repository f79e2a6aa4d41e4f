/** One player for WebRTC, HLS and recordings, judged by the frames that it decodes. Needs ffmpeg. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { createStream, open, PATIENCE, plays, register, revealKeys } from "./browser.mjs";
import { onScreen, pattern } from "./pattern.mjs";
import { violations } from "./pictures.mjs";

const POLL_INTERVAL_MS = 200;
export const PHONE = { viewport: { width: 390, height: 700 }, hasTouch: true, isMobile: true, locale: "de" };

/**
 * @typedef {import("playwright-core").Page} Page
 * @typedef {import("./fixtures.mjs").Run} Run
 */

/**
 * Creates a recorded stream. `publish` sends it an FLV file, and `end` ends the broadcast.
 * @param {Run} run
 * @returns {Promise<{ id: string, owner: Page, url: string, publish: (flv: Buffer, ...flags: string[]) => import("./dropout.mjs").Encoder, end: () => Promise<void> }>}
 */
export async function prepare({ browser, base, said }) {
  const owner = await open(browser, said);
  await register(owner, base);
  const id = await createStream(owner, "Evening show", "Public", true);
  await owner.getByRole("link", { name: "Use an encoder" }).first().click();
  await owner.getByText("Phone app").click();
  await revealKeys(owner);
  const url = await owner.locator("code.secret", { hasText: "rtmp://" }).first().textContent();
  await owner.goto("about:blank");
  return {
    owner,
    url,
    id,
    publish(flv, ...flags) {
      const args = [..."-v error -re -i - -c copy -f flv".split(" "), ...flags, url];
      const ffmpeg = spawn("ffmpeg", args, { stdio: ["pipe", "ignore", "ignore"] });
      // The encoder is stopped before it has read everything.
      ffmpeg.stdin.on("error", () => undefined).end(flv);
      browser.on("disconnected", () => ffmpeg.kill("SIGKILL"));
      return ffmpeg;
    },
    async end() {
      await owner.goto(`${base}/streams/${id}`);
      await owner.getByRole("button", { name: "End broadcast" }).click();
      await owner.getByRole("dialog").getByRole("button", { name: "End broadcast" }).click();
      await owner.getByText("Last broadcast").waitFor();
    },
  };
}

/**
 * Waits until the player shows a frame from that source which `accept` accepts, and returns the frame's time.
 * @param {Page} page
 * @param {"webrtc" | "hls" | "recording"} way
 * @param {(seconds: number, caption?: string) => boolean} accept
 * @returns {Promise<number>}
 */
export async function shows(page, way, accept = (seconds) => seconds > 0) {
  await page.locator(`.stage[data-way="${way}"][data-flowing="true"]`).waitFor();
  for (const deadline = Date.now() + PATIENCE; ; await sleep(POLL_INTERVAL_MS)) {
    const { seconds, caption } = await onScreen(page);
    if (accept(seconds, caption)) return seconds;
    assert.ok(Date.now() < deadline, `${way} shows second ${seconds} with the caption ${caption}`);
  }
}

/** @type {(seconds: number, caption?: string) => boolean} */
const captioned = (seconds, caption) => caption === `<Caption> for second ${Math.floor(seconds)}`;
/** @type {(expected: number, tolerance?: number) => (seconds: number) => boolean} */
export const near =
  (expected, tolerance = 0.3) =>
  (seconds) =>
    Math.abs(seconds - expected) <= tolerance;
/** @type {(page: Page, ...keys: string[]) => Promise<void>} */
export const press = async (page, ...keys) => {
  for (const key of keys) await page.keyboard.press(key);
};

/**
 * The point of the seek bar for a position.
 * @param {Page} page
 * @param {number} seconds
 * @returns {Promise<{ position: { x: number, y: number } }>}
 */
async function pointAt(page, seconds) {
  const { width, height } = await page.locator(".seek").boundingBox();
  const length = Number(await page.locator(".seek input").getAttribute("max"));
  return { position: { x: (width * seconds) / length, y: height / 2 } };
}

/**
 * Rewinding, captions and clips, by keyboard, mouse and touch.
 * @param {Run} run
 * @returns {Promise<void>}
 */
export async function player(run) {
  const { browser, base, said, step, shot } = run;
  const { id, publish, end } = await prepare(run);
  publish(pattern(240, "-g 50"));
  const page = await open(browser, said);
  await page.goto(`${base}/watch/${id}`);

  step("CEA-608 captions by WebRTC");
  await shows(page, "webrtc");
  await page.getByRole("button", { name: "Captions" }).waitFor();
  await press(page, "f");
  await page.locator(".stage:fullscreen").waitFor();
  await press(page, "ArrowDown", "c");
  await shows(page, "webrtc", captioned);
  const live = await shows(page, "webrtc", (seconds) => seconds > 22);

  step("rewind and return, in full screen and with sound");
  await press(page, "k", "j");
  await shows(page, "recording", near(live - 11, 5));
  await press(page, "Home");
  const first = await shows(page, "recording", (seconds) => seconds < 3);
  await press(page, "l");
  await shows(page, "recording", near(first + 10));
  await press(page, "k");
  await shows(page, "recording", captioned);
  await press(page, "c", "k");
  await page.getByRole("button", { name: "Back to live" }).click();
  assert.ok((await shows(page, "webrtc")) >= live);
  await plays(page);
  const kept = await page.locator(".stage:fullscreen video").evaluate(({ muted, volume }) => ({ muted, volume }));
  assert.deepEqual(kept, { muted: false, volume: 0.9 });

  step("seek by mouse, with a thumbnail");
  await press(page, "f", "k", "c");
  await page.locator(".stage:not(:fullscreen)").waitFor();
  await page.locator(".seek").click(await pointAt(page, 15));
  await shows(page, "recording", near(first + 15, 2));
  await page.locator(".seek").hover(await pointAt(page, 5));
  await page.locator(".seek-preview img").waitFor();
  // A full-page screenshot would end the hover.
  await page.screenshot({ path: `${run.folder}/player-rewound.png` });
  assert.deepEqual(await violations(page), []);

  step("seek by touch in the embedded player, in German");
  const phone = await open(browser, said, { ...PHONE, viewport: { width: 360, height: 203 } });
  await phone.goto(`${base}/embed/${id}`);
  await phone.getByRole("slider", { name: "Wiedergabeposition" }).waitFor();
  await press(phone, "k");
  await phone.locator(".seek").tap(await pointAt(phone, 8));
  await shows(phone, "recording", near(first + 8, 2));
  await shot(phone, "player-embedded");
  assert.deepEqual(await violations(phone), []);
  await phone.close();

  await unsavedClip(run, id);

  step("a rewound viewer watches to the end of the broadcast");
  await end();
  await page.getByText("Watch from the start").waitFor({ state: "detached" });
  await press(page, "k");
  await plays(page);
  await press(page, "End");
  await page.getByText("The stream has ended").waitFor();
  await finished(run, await page.locator(".card a").getAttribute("href"), first);
}

/**
 * @param {Run} run
 * @param {string} id A stream that is being recorded.
 * @returns {Promise<void>}
 */
async function unsavedClip({ browser, base, said, step, shot }, id) {
  step("a clip that is not saved yet is refused with the reason");
  const { items } = await (await fetch(`${base}/api/v1/streams/${id}/recordings`)).json();
  const page = await open(browser, said);
  await page.goto(`${base}/watch/${id}/${items[0].id}`);
  await page.getByRole("button", { name: "Clip" }).click();
  await page.getByLabel("Start", { exact: true }).fill("10:00");
  await page.getByLabel("End", { exact: true }).fill("10:30");
  await page.getByRole("link", { name: "Download clip" }).click();
  await page.getByText(/^Only the first [\d.]+ s of the recording are saved so far/).waitFor();
  await shot(page, "player-clip-refused");
  await page.close();
}

/**
 * @param {Run} run
 * @param {string} path The page of a finished recording.
 * @param {number} first The time in its first frame.
 * @returns {Promise<void>}
 */
async function finished({ browser, base, said, step, shot }, path, first) {
  step("a finished recording has the same controls, and offers clips");
  const page = await open(browser, said, PHONE);
  await page.goto(base + path);
  await page.getByRole("button", { name: "Untertitel" }).waitFor();
  await page.locator(".seek input").focus();
  await press(page, "c", "k", "Home", "l");
  await shows(page, "recording", near(first + 10));
  await page.getByRole("button", { name: "Ausschnitt" }).tap();
  await page.getByLabel("Ende", { exact: true }).fill("0:16");
  await shot(page, "player-clip");
  assert.deepEqual(await violations(page), []);
  const url = await page.getByRole("link", { name: "Ausschnitt herunterladen" }).getAttribute("href");
  const seconds = Number(
    execFileSync("ffprobe", [..."-v error -show_entries format=duration -of csv=p=0".split(" "), url]),
  );
  assert.ok(near(7, 2)(seconds), `the clip lasts ${seconds} s`);
  await page.goto(base + path.replace("watch", "embed"));
  await shows(page, "recording");
}

/**
 * HLS with x264's default of 250 frames per GOP and B-frames, and an encoder that returns with other tracks.
 * @param {Run} run
 * @returns {Promise<void>}
 */
export async function tracks(run) {
  const { browser, base, said, step } = run;
  const { id, publish, end } = await prepare(run);
  const flv = pattern(120, "-g 250 -bf 3");
  const encoder = publish(flv);
  const page = await open(browser, said);
  await page.addInitScript(() => delete window.RTCPeerConnection);
  await page.goto(`${base}/watch/${id}`);
  for (const second of [13, 17]) {
    step(`join at second ${second}, in the middle of a GOP`);
    await shows(page, "hls", (seconds) => seconds > second);
    await page.reload();
    await shows(page, "hls");
    await plays(page);
  }
  await press(page, "c");
  await shows(page, "hls", captioned);

  step("rewind into the middle of a GOP");
  await page.locator(".seek input").focus();
  await shows(page, "hls", (seconds) => seconds > 26);
  await press(page, "k");
  await page.locator(".seek").click(await pointAt(page, 17));
  await shows(page, "recording", near(17, 2));
  await press(page, "j");
  await shows(page, "recording", near(7, 2));
  await press(page, "End");
  const last = await shows(page, "hls");

  step("the encoder returns without audio");
  encoder.kill("SIGKILL");
  await page.getByText("Stream interrupted").waitFor();
  publish(flv, "-an");
  await shows(page, "hls", (seconds) => seconds > 8 && seconds < 25);

  step("the playlist ends");
  await end();
  await page.getByText("The stream has ended").waitFor();

  step("the recording plays across the change");
  await page.locator(".card a").click();
  await shows(page, "recording");
  await press(page, "k");
  await page.locator(".seek").click(await pointAt(page, last - 3));
  await shows(page, "recording", near(last - 3, 2));
  await press(page, "k");
  await shows(page, "recording", (seconds) => seconds > 2 && seconds < 8);
}

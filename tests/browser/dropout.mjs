/** Encoders that drop out, return and fail over, as viewers and the owner see it. Needs ffmpeg. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createStream, goLive, open, plays, register, revealKeys, stopBroadcast } from "./browser.mjs";
import { look } from "./pictures.mjs";

const INPUT = "-v error -nostdin -re -f lavfi -i testsrc2=s=320x180:r=15 -f lavfi -i sine -t 600";
const OUTPUT = "-c:v libx264 -preset ultrafast -tune zerolatency -g 30 -c:a aac -f flv";
const NOTICE = "Stream interrupted";
const ENDED = "The stream has ended";
/** Longer than the reconnect window, and than HLS takes to start. */
const SLOW = { timeout: 60_000 };

/**
 * @typedef {import("playwright-core").Page} Page
 * @typedef {import("node:child_process").ChildProcess} Encoder
 * @typedef {import("./fixtures.mjs").Run} Run
 */

/**
 * Creates a stream and leaves its owner on the encoder settings. `start` publishes to a URL that those settings show.
 * @param {Run} run
 * @returns {Promise<{ owner: Page, id: string, start: (role: "primary" | "backup", ...flags: string[]) => Encoder }>}
 */
async function prepare({ browser, base, said }) {
  const owner = await open(browser, said);
  await register(owner, base);
  const id = await createStream(owner, "Evening show");
  await owner.getByRole("link", { name: "Use an encoder" }).first().click();
  await owner.getByText("Phone app").click();
  await owner.getByText("Backup URL (RTMP)").waitFor();
  await revealKeys(owner);
  const [primary, backup] = await owner.locator("code.secret", { hasText: "rtmp://" }).allTextContents();
  return {
    owner,
    id,
    start(role, ...flags) {
      const ffmpeg = spawn("ffmpeg", [...`${INPUT} ${OUTPUT}`.split(" "), ...flags, { primary, backup }[role]], {
        stdio: "ignore",
      });
      ffmpeg.on("error", (cause) => said.push(String(cause)));
      browser.on("disconnected", () => ffmpeg.kill("SIGKILL"));
      return ffmpeg;
    },
  };
}

/**
 * Returns a function that counts the WHEP and HLS sessions which the page has requested since this call.
 * @param {Page} page
 * @returns {() => number}
 */
function countSessions(page) {
  let count = 0;
  page.on("request", (request) => {
    if (/^POST .*\/whep\/|^HEAD .*\.m3u8/.test(`${request.method()} ${request.url()}`)) count++;
  });
  return () => count;
}

/**
 * @param {Run} run
 * @param {string} path
 * @param {"webrtc" | "hls"} way `hls` opens a browser without WebRTC.
 * @returns {Promise<Page>}
 */
async function visit({ browser, base, said }, path, way = "webrtc") {
  const page = await open(browser, said);
  if (way === "hls") await page.addInitScript(() => delete window.RTCPeerConnection);
  await page.goto(`${base}${path}`);
  return page;
}

/**
 * Waits until the page plays by that protocol, without a notice.
 * @param {Page} page
 * @param {"webrtc" | "hls"} way
 * @returns {Promise<void>}
 */
async function playsBy(page, way) {
  await page.locator(`.stage[data-way="${way}"][data-flowing="true"][data-frozen="false"]`).waitFor(SLOW);
  await plays(page, 30, SLOW.timeout);
}

/**
 * @param {Page} owner
 * @returns {Promise<void>}
 */
async function assertOneBroadcast(owner) {
  await owner.getByRole("link", { name: "History", exact: true }).click();
  await owner.locator(".broadcast").first().waitFor();
  assert.equal(await owner.locator(".broadcast").count(), 1, "broadcasts in the history");
}

/**
 * A killed encoder returns within the reconnect window. Killed again, it does not.
 * @param {Run} run
 * @returns {Promise<object>} The latency that the WebRTC and HLS players showed.
 */
export async function dropout(run) {
  const { step, shot } = run;
  const { owner, id, start } = await prepare(run);
  await owner.getByRole("link", { name: "Overview" }).click();
  let encoder = start("primary");
  step("play by WebRTC, by HLS and in the preview");
  const viewer = await visit(run, `/watch/${id}`);
  const embed = await visit(run, `/embed/${id}`, "hls");
  const late = await visit(run, "/");
  const pages = [viewer, embed, owner];
  const allPlay = () => Promise.all(pages.map((page) => playsBy(page, page === embed ? "hls" : "webrtc")));
  const latency = () =>
    Promise.all([viewer, embed].map((page) => page.locator('[data-figure="latency"]').textContent()));
  await allPlay();
  const before = await latency();
  const sessions = pages.map(countSessions);

  step("viewers see a notice over the last frame, and a new viewer sees it too");
  encoder.kill("SIGKILL");
  await owner.getByText("The encoder lost its connection").waitFor();
  await late.goto(`${run.base}/watch/${id}`);
  await late.getByText(NOTICE).waitFor();
  for (const page of pages) await page.locator(".banner", { hasText: NOTICE }).waitFor();

  step("the encoder returns, and the same sessions resume");
  encoder = start("primary");
  await Promise.all([allPlay(), playsBy(late, "webrtc")]);
  await plays(embed, 90);
  const after = await latency();
  assert.deepEqual(
    sessions.map((count) => count()),
    [0, 0, 0],
    "new sessions",
  );

  step("the window runs out");
  encoder.kill("SIGKILL");
  await viewer.getByText(NOTICE).waitFor();
  await Promise.all([shot(viewer, "watch-dropout"), shot(owner, "control-room-dropout")]);
  for (const page of [viewer, embed, late]) await page.getByText(ENDED).waitFor(SLOW);
  await assertOneBroadcast(owner);

  step("a clean stop ends the broadcast");
  encoder = start("primary");
  await playsBy(viewer, "webrtc");
  encoder.kill("SIGINT");
  const stoppedAt = Date.now();
  await viewer.getByText(ENDED).waitFor();
  return { latency: { before, after }, ended_after_ms: Date.now() - stoppedAt };
}

/**
 * The backup takes over. The primary returns as the standby, with B-frames, and takes over in turn.
 * @param {Run} run
 * @returns {Promise<void>}
 */
export async function backup(run) {
  const { step, folder } = run;
  const { owner, id, start } = await prepare(run);
  const active = owner.locator('[data-encoder="active"]');
  const standby = owner.locator('[data-encoder="standby"]', { hasText: "Ready" });
  await owner.getByRole("link", { name: "Overview" }).click();
  step("the backup stands by");
  let primary = start("primary");
  await active.filter({ hasText: "Primary" }).waitFor();
  const second = start("backup");
  await standby.filter({ hasText: "Backup" }).waitFor();
  assert.deepEqual(await look(owner, folder, "control-room-standby"), []);
  const viewer = await visit(run, `/watch/${id}`);
  await playsBy(viewer, "webrtc");
  const sessions = countSessions(viewer);

  step("the primary hangs, and the backup takes over in the viewer's session");
  primary.kill("SIGSTOP");
  await active.filter({ hasText: "Backup" }).waitFor();
  await playsBy(viewer, "webrtc");
  assert.equal(sessions(), 0, "new sessions");
  primary.kill("SIGKILL");

  step("an encoder with B-frames takes over, and the viewer gets a converted copy in its session");
  primary = start("primary", "-bf", "2");
  await standby.filter({ hasText: "Primary" }).waitFor();
  second.kill("SIGKILL");
  await owner.locator(".health .notice", { hasText: "B-frames" }).first().waitFor();
  await playsBy(viewer, "webrtc");
  assert.equal(sessions(), 0, "new sessions");

  step("the owner ends the broadcast during a dropout");
  primary.kill("SIGKILL");
  await owner.getByText("The encoder lost its connection").waitFor();
  await owner.getByRole("button", { name: "End broadcast" }).click();
  await owner.getByRole("dialog").getByRole("button", { name: "End broadcast" }).click();
  await viewer.getByText(ENDED).waitFor();
  await owner.getByText("The broadcast has ended").waitFor();
  await assertOneBroadcast(owner);
}

/**
 * The browser studio loses its network, and continues its broadcast when the network returns.
 * @param {Run} run
 * @returns {Promise<object>}
 */
export async function resume(run) {
  const { browser, base, said, step } = run;
  const studio = await open(browser, said, { permissions: ["camera", "microphone"] });
  await studio.addInitScript(installCutMedia);
  await register(studio, base);
  const id = await createStream(studio, "On the move");
  await goLive(studio);
  const viewer = await visit(run, `/watch/${id}`);
  await playsBy(viewer, "webrtc");
  const sessions = countSessions(viewer);

  step("the studio loses its network");
  await studio.route(/\/(api|rtc)\//, (route) => route.abort());
  await studio.evaluate(() => window.cutMedia());
  await viewer.locator(".banner", { hasText: NOTICE }).waitFor();
  step("the network returns");
  await studio.unrouteAll();
  await studio.locator('[data-phase="live"]').waitFor();
  await playsBy(viewer, "webrtc");
  assert.equal(sessions(), 0, "new sessions");

  step("stop");
  await stopBroadcast(studio);
  const stoppedAt = Date.now();
  await viewer.getByText(ENDED).waitFor();
  const result = { ended_after_ms: Date.now() - stoppedAt };
  await assertOneBroadcast(studio);
  return result;
}

/**
 * Runs in the page. `cutMedia()` makes the newest connection fall silent and fail, without closing DTLS.
 * @returns {void}
 */
function installCutMedia() {
  window.RTCPeerConnection = class extends RTCPeerConnection {
    /** @param {RTCConfiguration} configuration */
    constructor(configuration) {
      super(configuration);
      window.cutMedia = async () => {
        await Promise.all(this.getSenders().map((sender) => sender.replaceTrack(null)));
        Object.defineProperty(this, "connectionState", { value: "failed" });
        this.dispatchEvent(new Event("connectionstatechange"));
      };
    }
  };
}

/** HLS in one response per viewer, and every way back to ordinary requests. The players are on another site. Needs ffmpeg and nginx. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { open } from "./browser.mjs";
import { startLink } from "./link.mjs";
import { startNginx } from "./nginx.mjs";
import { account, decodes, serve } from "./site.mjs";

const FPS = 25;
const SOURCE_HEIGHT = 180;
const INPUT = `-v error -nostdin -re -f lavfi -i testsrc2=s=320x${SOURCE_HEIGHT}:r=${FPS},noise=alls=20:allf=t -f lavfi -i sine`;
const OUTPUT = "-t 600 -c:v libx264 -preset ultrafast -bf 2 -g 50 -b:v 1M -maxrate 1M -bufsize 500k -c:a aac -aac_coder fast -f flv";
const FAST_KBPS = 8_000;
const SLOW_KBPS = 600;
const PLAYERS = 8;
const POLL_INTERVAL_MS = 1_000;
const SETTLE_TIMEOUT_MS = 60_000;

/**
 * @typedef {import("./fixtures.mjs").Run} Run
 * @typedef {Run & { id: string, token: string }} Scene
 *
 * @typedef {object} Viewer
 * @property {import("playwright-core").Page} page
 * @property {import("playwright-core").Locator} player The first one.
 * @property {string[]} requests The paths of its HLS requests.
 * @property {Set<import("playwright-core").Request>} held Its requests for pushed responses that have not ended.
 */

/**
 * @param {Run} run
 * @returns {Promise<Record<string, unknown>>}
 */
export async function push(run) {
  const api = await account(run.base);
  const { stream, stream_key: key } = await api("POST", "streams", { title: "Pushed", visibility: "private", ladder: ["144p"] });
  const { token } = await api("POST", `streams/${stream.id}/tokens`, { action: "play", ttl_seconds: 900 });
  start(run, "ffmpeg", ...`${INPUT} ${OUTPUT} rtmp://127.0.0.1:${run.edges()[0].rtmp}/live/${key}`.split(" "));
  const scene = { ...run, id: stream.id, token };
  const results = {};
  for (const part of [fewRequests, refusedRoute, shapedLink, behindNginx, manyPlayers, failingEdge]) {
    Object.assign(results, await part(scene));
    for (const context of run.browser.contexts()) await context.close();
  }
  return results;
}

/** @type {(run: Run, program: string, ...args: string[]) => void} */
function start({ browser, said }, program, ...args) {
  const child = spawn(program, args, { stdio: "ignore" }).on("error", (cause) => said.push(String(cause)));
  browser.on("disconnected", () => child.kill());
}

/**
 * A player that joins before the ladder would restart its session to get it.
 * @type {(playlist: string) => Promise<void>}
 */
async function ladderRuns(playlist) {
  const deadline = Date.now() + SETTLE_TIMEOUT_MS;
  while (!(await (await fetch(playlist)).text()).includes(".144p.")) {
    assert.ok(Date.now() < deadline, "the ladder does not run");
    await sleep(POLL_INTERVAL_MS);
  }
}

/** @type {(scene: Scene, server: string, options?: { count?: number, route?: Function }) => Promise<Viewer>} */
async function watch({ browser, base, said, id, token }, server, { count = 1, route } = {}) {
  await ladderRuns(`${base}/live/${id}.m3u8?token=${token}`);
  const page = await open(browser, said, { viewport: { width: 700, height: 260 } });
  const viewer = { page, player: page.locator("keystone-player").first(), requests: [], held: new Set() };
  page.on("request", (request) => {
    const { pathname } = new URL(request.url());
    if (/\.(m3u8|m4s|push)$/.test(pathname)) viewer.requests.push(pathname);
    if (pathname.endsWith(".push")) viewer.held.add(request);
  });
  for (const event of ["requestfinished", "requestfailed"]) page.on(event, (request) => viewer.held.delete(request));
  if (route) await page.route(/\.push\?/, route);
  // Without H.264 for WebRTC, the player chooses HLS.
  await page.addInitScript(() => {
    RTCRtpReceiver.getCapabilities = () => ({ codecs: [] });
  });
  const tag = `<keystone-player server="${server}" stream="${id}" token="${token}" width="160" autoplay muted></keystone-player>`;
  const script = `<script type="module" src="${base}/player.js"></script>`;
  await page.goto(await serve(browser, `${script}<div style="display: flex; flex-wrap: wrap">${tag.repeat(count)}</div>`));
  await decodes(viewer.player);
  return viewer;
}

/** @type {(requests: string[], extension: string) => number} */
const countOf = (requests, extension) => requests.filter((path) => path.endsWith(extension)).length;

/**
 * Waits until two seconds play at this height without a request for media.
 * @type {(viewer: Viewer, height?: number) => Promise<void>}
 */
async function playsPushed({ player, requests, held }, height = SOURCE_HEIGHT) {
  for (const deadline = Date.now() + SETTLE_TIMEOUT_MS; ; ) {
    const before = requests.length;
    await decodes(player, 2 * FPS);
    const shown = await player.evaluate((element) => element.videoHeight);
    const recent = requests.slice(before);
    if (shown === height && held.size === 1 && countOf(recent, ".m4s") === 0) return;
    assert.ok(Date.now() < deadline, `${shown} lines, ${held.size} pushed responses, and requests for ${recent}`);
  }
}

/**
 * The longest time between two frames during `action`, in ms.
 * @type {(player: import("playwright-core").Locator, action: () => Promise<unknown>) => Promise<number>}
 */
async function longestFreeze(player, action) {
  const seen = await player.locator("video").evaluateHandle((video) => {
    const state = { longestMs: 0, at: performance.now() };
    video.requestVideoFrameCallback(function onFrame(now) {
      state.longestMs = Math.max(state.longestMs, now - state.at);
      state.at = now;
      video.requestVideoFrameCallback(onFrame);
    });
    return state;
  });
  await action();
  return seen.evaluate(({ longestMs, at }) => Math.round(Math.max(longestMs, performance.now() - at)));
}

/** @type {(scene: Scene) => Promise<object>} */
async function fewRequests(scene) {
  scene.step("24 s take a tenth of the usual 240 requests at most, and span the end of a response");
  const viewer = await watch(scene, scene.base);
  await playsPushed(viewer);
  viewer.requests.length = 0;
  const renewalFreezeMs = await longestFreeze(viewer.player, async () => {
    for (let round = 0; round < 3; round++) await decodes(viewer.player, 8 * FPS);
  });
  const { requests } = viewer;
  assert.ok(countOf(requests, ".push") > 0, "the response is renewed");
  assert.ok(requests.length <= 24, `requests for ${requests}`);
  return { requestsIn24s: requests.length, renewalFreezeMs };
}

/** @type {(scene: Scene) => Promise<object>} */
async function refusedRoute(scene) {
  scene.step("a proxy that refuses the route");
  const route = (request) => request.fulfill({ status: 404, headers: { "Access-Control-Allow-Origin": "*" } });
  const viewer = await watch(scene, scene.base, { route });
  const refusedFreezeMs = await longestFreeze(viewer.player, () => decodes(viewer.player, 5 * FPS));
  assert.ok(countOf(viewer.requests, ".push") > 0, "it was asked");
  return { refusedFreezeMs };
}

/** @type {(scene: Scene) => Promise<object>} */
async function shapedLink(scene) {
  scene.step("the source on a fast link");
  const conditions = { kbps: FAST_KBPS, roundTripMs: 70 };
  const viewer = await watch(scene, await startLink(scene.browser, scene.base, conditions));
  await playsPushed(viewer);
  const sessions = () => countOf(viewer.requests, `/${scene.id}.m3u8`);
  const before = sessions();
  scene.step("a step down on a slow link");
  conditions.kbps = SLOW_KBPS;
  const stepDownFreezeMs = await longestFreeze(viewer.player, () => playsPushed(viewer, 144));
  scene.step("a step up when the link has recovered");
  conditions.kbps = FAST_KBPS;
  await playsPushed(viewer);
  assert.equal(sessions(), before, "the session continues");
  return { stepDownFreezeMs };
}

/** @type {(scene: Scene, directives?: string) => Promise<string>} */
async function nginx(scene, directives) {
  const probe = createServer();
  await once(probe.listen(0, "127.0.0.1"), "listening");
  const site = `http://127.0.0.1:${probe.address().port}`;
  await once(probe.close(), "close");
  await startNginx((...command) => start(scene, ...command), scene, site, directives);
  return site;
}

/** @type {(scene: Scene) => Promise<object>} */
async function behindNginx(scene) {
  scene.step("nginx with its default buffering passes parts on at once");
  const direct = await watch(scene, await nginx(scene));
  await playsPushed(direct);
  await direct.page.close();
  scene.step("a proxy that buffers regardless");
  const viewer = await watch(scene, await nginx(scene, "proxy_ignore_headers X-Accel-Buffering;"));
  const bufferedFreezeMs = await longestFreeze(viewer.player, () => decodes(viewer.player, 8 * FPS));
  assert.ok(countOf(viewer.requests, ".push") > 1, "the response was given up and tried again");
  return { bufferedFreezeMs };
}

/** @type {(scene: Scene) => Promise<object>} */
async function manyPlayers(scene) {
  scene.step("eight players share six connections");
  const { page, held } = await watch(scene, scene.base, { count: PLAYERS });
  const players = await page.locator("keystone-player").all();
  const allDecode = (frames) => Promise.all(players.map((player) => decodes(player, frames)));
  await allDecode(3 * FPS);
  const startedAt = Date.now();
  await allDecode(8 * FPS);
  const eightSecondsMs = Date.now() - startedAt;
  assert.ok(held.size <= 2, `${held.size} connections are held`);
  return { eightSecondsMs };
}

/** @type {(scene: Scene) => Promise<object>} */
async function failingEdge(scene) {
  // The other edge has the publisher.
  const [, { pid, http }] = scene.edges();
  const name = (await fetch(`http://127.0.0.1:${http}/healthz`)).headers.get("x-keystone-edge");
  const freezesMs = {};
  for (const signal of ["SIGSTOP", "SIGKILL"]) {
    scene.step(`the viewer's edge gets ${signal}`);
    const route = (request) => request.continue({ url: request.request().url().replace(scene.base, `http://127.0.0.1:${http}`) });
    const viewer = await watch(scene, scene.base, { route });
    await playsPushed(viewer);
    await decodes(viewer.player, 3 * FPS);
    await viewer.page.unrouteAll();
    const [request] = viewer.held;
    assert.equal((await request?.response())?.headers()["x-keystone-edge"], name);
    try {
      freezesMs[signal] = await longestFreeze(viewer.player, () => {
        process.kill(pid, signal);
        return playsPushed(viewer);
      });
    } finally {
      if (signal === "SIGSTOP") process.kill(pid, "SIGCONT");
    }
    await viewer.page.close();
  }
  return { freezesMs };
}

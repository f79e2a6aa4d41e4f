/**
 * The Chromium of trials and benchmarks. tests/trials/src/matrix/browser.rs posts `commands` to the Unix socket SOCKET.
 * Prints a line when it is ready, and runs until its standard input is closed.
 *
 *     node driver.mjs SOCKET TABS [SITE]
 *
 * TABS are opened in advance. SITE is the only name that Chromium resolves, and its certificate is not verified.
 * With PROBE=video, only video is recorded. PROBE=sampled also inspects fewer frames, and counts those between.
 * With these or PROBE=media, a site gets the headless shell too, which saves CPU but has no camera.
 */
import { once } from "node:events";
import http from "node:http";
import { json } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { cameraOn, signIn } from "../../browser/browser.mjs";
import { launchChromium } from "../../browser/chromium.mjs";

const [socket, tabCount, site] = process.argv.slice(2);
const sampled = process.env.PROBE === "sampled";
/** A freeze appears longer by up to twice this. */
const SAMPLE_INTERVAL_MS = 200;
const FLAGS = [
  "--allow-loopback-in-peer-connection",
  "--no-proxy-server",
  // The rules also apply to the addresses of ICE-TCP and TURN. A site is in a network namespace with these.
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1".concat(site ? `, EXCLUDE ${site}, EXCLUDE 203.0.113.*` : ""),
  // The cadence algorithm drops some WebRTC frames that arrived in time, depending on the phase of the simulated display.
  // It stays on for a site, whose viewers lose late frames to it, unless RTC_SMOOTHING is `off`.
  ...(site && process.env.RTC_SMOOTHING !== "off" ? [] : ["--disable-rtc-smoothness-algorithm"]),
  ...(site ? ["--ignore-certificate-errors"] : []),
  // Fewer processes exchange fewer messages.
  ...("PROBE" in process.env ? ["--in-process-gpu", "--enable-features=NetworkServiceInProcess2"] : []),
  ...(sampled ? ["--audio-buffer-size=2048"] : []),
];
const HLS_LIBRARY = "../../../web/node_modules/hls.js/dist/hls.min.js";
/** With these, Chromium offers its addresses instead of announcing mDNS names. */
const PERMISSIONS = ["camera", "microphone"];
/** Small, because every pixel is composited in software. */
const VIEWPORT = { width: 360, height: 320 };

/** @type {(name: string) => string} */
const here = (name) => fileURLToPath(new URL(name, import.meta.url));

/**
 * The probe sees audio before the output device plays it. That delay depends on the buffer size, which differs between WebRTC and other media.
 * @returns {Promise<{interactive: number, playback: number}>} milliseconds
 */
async function outputLatency() {
  const tab = await browser.newPage();
  const latency = {};
  for (const hint of ["interactive", "playback"]) {
    const audio = await tab.evaluateHandle((latencyHint) => new AudioContext({ latencyHint }), hint);
    const measured = await tab.waitForFunction((output) => output.outputLatency * 1000, audio);
    latency[hint] = await measured.jsonValue();
  }
  await tab.close();
  console.error("audio output latency:", latency);
  return latency;
}

/** @type {Map<string, string>} */
const bundles = new Map();

/**
 * Loads a module into a tab as the global `name`. Only this needs the packages of `tests/clients/setup`.
 * @type {(tab: import("playwright-core").Page, file: string, name: string) => Promise<void>}
 */
async function inject(tab, file, name) {
  if (!bundles.has(file)) {
    const { build } = await import("esbuild");
    const { outputFiles } = await build({ entryPoints: [here(file)], bundle: true, write: false, globalName: name });
    bundles.set(file, outputFiles[0].text);
  }
  await tab.addScriptTag({ content: bundles.get(file) });
}

// The studio of a site gets no camera in the headless shell.
const browser = await launchChromium(FLAGS, { light: !site || "PROBE" in process.env });
const videoOnly = sampled || process.env.PROBE === "video";
const latencyMs = videoOnly ? undefined : await outputLatency();

/** @type {import("playwright-core").Page[]} */
const tabs = [];
/** @type {number[]} Tabs are reused, because starting one takes enough CPU to disturb the others. */
const idle = [];
/** @type {Set<import("playwright-core").Page>} */
const signedIn = new Set();

/** @returns {Promise<number>} the tab's id */
async function createTab() {
  // A context has its own window; background tabs of a shared one are rendered once a second.
  const context = await browser.newContext({ viewport: VIEWPORT, locale: "en", reducedMotion: "reduce", permissions: PERMISSIONS });
  const probe = { outputLatencyMs: latencyMs, videoOnly, sampleIntervalMs: sampled ? SAMPLE_INTERVAL_MS : 0 };
  await context.addInitScript((settings) => Object.assign(window, settings), probe);
  await context.addInitScript({ path: here("matrix-probe.mjs") });
  const tab = await context.newPage();
  tab.on("pageerror", (error) => console.error(`${tab.url()}: ${error}`));
  await tab.goto(origin);
  return tabs.push(tab) - 1;
}

/** @type {(tab: import("playwright-core").Page) => Promise<void>} */
async function clearCache(tab) {
  const session = await tab.context().newCDPSession(tab);
  await session.send("Network.clearBrowserCache");
  await session.detach();
}

/** @type {[string, string][][]} The method and URL of each request to the site, by tab. */
const requests = [];

/** @type {(id: number) => void} */
function recordRequests(id) {
  /** @type {(request: import("playwright-core").Request) => void} */
  const record = (request) => {
    const { hostname, pathname } = new URL(request.url());
    if (hostname !== site) return;
    requests[id].push([request.method(), request.url()]);
    console.error(new Date().toISOString(), request.method(), pathname);
  };
  if (!requests[id]) tabs[id].on("request", record);
  requests[id] = [];
}

/**
 * @param {import("playwright-core").Page} tab
 * @param {string} url the page of a stream
 * @param {string[]} account the email and password of its owner
 * @returns {Promise<void>}
 */
async function pressGoLive(tab, url, account) {
  if (!signedIn.has(tab)) {
    await signIn(tab, new URL(url).origin, ...account);
    await tab.getByRole("heading", { name: "My streams" }).waitFor();
    signedIn.add(tab);
  }
  // In a small window the studio has the layout for phones.
  await tab.setViewportSize({ width: 1024, height: 768 });
  await tab.goto(url);
  await cameraOn(tab);
  await tab.getByRole("button", { name: "Go live" }).click();
}

/**
 * Runs in a tab. Unlike the studio, it never reconnects.
 * @type {(whip: [url: string, token: string]) => Promise<void>}
 */
async function publishCamera([url, token]) {
  const camera = await navigator.mediaDevices.getUserMedia({ audio: true, video: { width: 320, height: 180 } });
  const pc = new RTCPeerConnection();
  for (const track of camera.getTracks()) pc.addTransceiver(track, { direction: "sendonly", streams: [camera] });
  await pc.setLocalDescription();
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/sdp" };
  const response = await fetch(url, { method: "POST", headers, body: pc.localDescription.sdp });
  await pc.setRemoteDescription({ type: "answer", sdp: await response.text() });
}

/** @type {Promise<import("playwright-core").Page> | undefined} One page has all viewers of viewers-page.mjs. */
let viewersPage;

/** @returns {Promise<import("playwright-core").Page>} */
async function createViewersPage() {
  const page = await browser.newPage({ viewport: { width: 300, height: 120 }, permissions: PERMISSIONS });
  page.on("pageerror", (error) => console.error(String(error)));
  await page.goto(origin);
  await page.addScriptTag({ path: here(HLS_LIBRARY) });
  await inject(page, "viewers-page.mjs", "viewers");
  return page;
}

const commands = {
  /** @type {(call: [string, ...unknown[]]) => Promise<unknown>} Calls a function of viewers-page.mjs. */
  async viewers(call) {
    viewersPage ??= createViewersPage();
    const run = async ([name, ...args]) => JSON.stringify((await window.viewers[name](...args)) ?? null);
    return JSON.parse(await (await viewersPage).evaluate(run, call));
  },
  /**
   * @param {{role: "page" | "whep" | "hls" | "whip" | "camera" | "studio", url: string, token?: string, account?: string[], signal?: object, tuned?: boolean, fresh?: boolean}} request
   *   A `fresh` page has an empty cache, and its requests are recorded.
   * @returns {Promise<number>} the tab's id
   */
  async open({ role, url, token, account, signal, tuned, fresh }) {
    const id = idle.pop() ?? (await createTab());
    try {
      if (role === "page" && account) {
        await signIn(tabs[id], new URL(url).origin, ...account);
        await tabs[id].getByRole("button", { name: "Account of" }).waitFor();
        await tabs[id].goto(origin);
      }
      if (fresh) recordRequests(id);
      if (role === "hls" || fresh) await clearCache(tabs[id]);
      if (role === "hls") await tabs[id].addScriptTag({ path: here(HLS_LIBRARY) });
      if (!["page", "studio", "camera"].includes(role)) await inject(tabs[id], "matrix-clients.mjs", "clients");
      if (role === "page") await tabs[id].goto(url, { waitUntil: "commit" });
      else if (role === "studio") await pressGoLive(tabs[id], url, account);
      else if (role === "camera") await tabs[id].evaluate(publishCamera, [url, token]);
      else if (role === "hls") await tabs[id].evaluate((args) => window.clients.hls(...args), [url, tuned]);
      else await tabs[id].evaluate(([name, ...args]) => window.clients[name](...args), [role, url, token, signal]);
    } catch (error) {
      await commands.close({ id });
      throw error;
    }
    return id;
  },
  /** @type {(request: {id: number}) => Promise<object>} */
  take: async ({ id }) => JSON.parse(await tabs[id].evaluate(() => window.takeSamples())),
  /** @type {(request: {id: number}) => [string, string][]} */
  requests: ({ id }) => requests[id],
  /** @type {(request: {id: number}) => Promise<null>} */
  async loaded({ id }) {
    await tabs[id].locator(".stage").waitFor();
    await tabs[id].waitForLoadState("networkidle");
    return null;
  },
  /** @type {(request: {id: number}) => Promise<null>} */
  async rewind({ id }) {
    await tabs[id].locator(".stage").press("Home");
    await tabs[id].locator(".stage[data-way=recording]").waitFor();
    return null;
  },
  /** @type {(request: {id: number}) => Promise<null>} */
  async close({ id }) {
    await tabs[id].evaluate(() => window.clients?.stop()).finally(() => tabs[id].goto(origin));
    idle.push(id);
    return null;
  },
};

const control = http.createServer(async (request, response) => {
  try {
    response.end(JSON.stringify(await commands[request.url.slice(1)](await json(request))));
  } catch (error) {
    response.writeHead(500).end(String(error.message).split("\n")[0]);
  }
});
control.keepAliveTimeout = 0;
const blank = http.createServer((_, response) => response.setHeader("content-type", "text/html").end("<!doctype html><body>"));
await Promise.all([control.listen(socket), blank.listen(0, "127.0.0.1")].map((server) => once(server, "listening")));
const origin = `http://127.0.0.1:${blank.address().port}`;
while (idle.length < Number(tabCount)) idle.push(await createTab());
console.log("ready");

await once(process.stdin.resume(), "end");
await browser.close();
for (const server of [control, blank]) server.close().closeAllConnections();

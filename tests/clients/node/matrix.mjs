/**
 * The Chromium of `make matrix`. Prints the URL of a small control server, and runs until its standard input is closed.
 * tests/trials/src/matrix/browser.rs posts the commands `open`, `take` and `close` to it.
 *
 *     node matrix.mjs TABS      TABS: how many to open in advance
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import { json } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { launchChromium } from "./chromium.mjs";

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

const clients = await build({ entryPoints: [here("matrix-clients.mjs")], bundle: true, write: false, globalName: "clients" });
const browser = await launchChromium();
const latencyMs = await outputLatency();

/** @type {import("playwright-core").Page[]} */
const tabs = [];
/** @type {number[]} Tabs are reused, because starting one takes enough CPU to disturb the others. */
const idle = [];

/** @returns {Promise<number>} the tab's id */
async function createTab() {
  // A context has its own window; background tabs of a shared one are rendered once a second.
  // With these permissions Chromium offers its addresses instead of announcing mDNS names.
  const context = await browser.newContext({ viewport: VIEWPORT, locale: "en", reducedMotion: "reduce", permissions: ["camera", "microphone"] });
  await context.addInitScript((outputLatencyMs) => Object.assign(window, { outputLatencyMs }), latencyMs);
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

const commands = {
  /**
   * @param {{role: "page" | "whep" | "hls" | "whip", url: string, token?: string, signal?: object, tuned?: boolean}} request
   * @returns {Promise<number>} the tab's id
   */
  async open({ role, url, token, signal, tuned }) {
    const id = idle.pop() ?? (await createTab());
    try {
      if (role === "hls") await clearCache(tabs[id]);
      if (role === "hls") await tabs[id].addScriptTag({ path: here("../../../web/node_modules/hls.js/dist/hls.min.js") });
      if (role === "page") await tabs[id].goto(url, { waitUntil: "commit" });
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
  /** @type {(request: {id: number}) => Promise<null>} */
  async close({ id }) {
    await tabs[id].evaluate(() => window.clients?.stop()).finally(() => tabs[id].goto(origin));
    idle.push(id);
    return null;
  },
};

// Keeps other local users from controlling the browser.
const prefix = `/${randomUUID()}`;
const server = http.createServer(async (request, response) => {
  if (!request.url.startsWith(prefix)) {
    response.setHeader("content-type", "text/html").end(`<!doctype html><body><script>${clients.outputFiles[0].text}</script>`);
    return;
  }
  try {
    response.end(JSON.stringify(await commands[request.url.slice(prefix.length + 1)](await json(request))));
  } catch (error) {
    response.writeHead(500).end(String(error.message).split("\n")[0]);
  }
});
server.keepAliveTimeout = 0;
await once(server.listen(0, "127.0.0.1"), "listening");
const origin = `http://127.0.0.1:${server.address().port}`;
while (idle.length < Number(process.argv[2])) idle.push(await createTab());
console.log(origin + prefix);

await once(process.stdin.resume(), "end");
await browser.close();
server.close().closeAllConnections();

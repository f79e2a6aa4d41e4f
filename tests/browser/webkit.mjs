/** The watch page, the element and a replay in WebKitGTK, which pauses video in a hidden page as Safari does. Needs `scripts/setup.sh webkit`. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "./element.mjs";
import { BITS, FPS, pattern } from "./pattern.mjs";
import { prepare } from "./player.mjs";
import { apiAs, serve } from "./site.mjs";
import { withWebkit } from "./webkit-view.mjs";

/** Longer than the 4 s after which a viewer's own pause resumes from the recording, and than the 12 s after which a frozen session is replaced. */
const ABSENCE_S = 14;
/** In seconds of video: a player that shows this much is playing. */
const PROGRESS_S = 2;
const LENGTH_S = 480;
/** A seek before the first frame deadlocks the page only in some starts. */
const JUMPS = 20;

/**
 * @typedef {import("./fixtures.mjs").Run} Run
 * @typedef {import("./webkit-view.mjs").View} View
 * @typedef {{ way: string, flowing: string, paused: boolean, hidden: boolean, seconds: number }} Seen
 */

/** Runs in the page. It takes away what Safari 16.4 lacks, and denies storage as "Block All Cookies" does. */
function asOldestSafari() {
  delete URL.canParse;
  delete URL.parse;
  delete AbortSignal.any;
  delete Promise.withResolvers;
  delete Object.groupBy;
  delete URLSearchParams.prototype.size;
  for (const name of ["localStorage", "sessionStorage"]) {
    Object.defineProperty(window, name, {
      get() {
        throw new DOMException("The operation is insecure.", "SecurityError");
      },
    });
  }
  window.errors = [];
  addEventListener("error", ({ message }) => window.errors.push(message));
  addEventListener("unhandledrejection", ({ reason }) => window.errors.push(String(reason)));
  // A failure shows the latest of these.
  window.events = [];
  for (const type of ["visibilitychange", "play", "pause", "pausechange", "seeked", "emptied", "volumechange"])
    addEventListener(type, ({ timeStamp }) => window.events.push(`${Math.round(timeStamp)} ${type}`), true);
  window.inPlayer = (selector) => (document.querySelector("keystone-player")?.shadowRoot ?? document).querySelector(selector);
}

/** @type {(view: View) => Promise<Partial<Seen>>} */
async function look(view) {
  assert.deepEqual(await view.evaluate(() => window.errors), []);
  const { box, ...seen } = await view.evaluate(() => {
    const video = window.inPlayer("video");
    if (!video) return {};
    const { paused, muted, parentElement } = video;
    const events = window.events.slice(-20).join();
    return { ...parentElement.dataset, paused, muted, hidden: document.hidden, events, box: video.getBoundingClientRect().toJSON() };
  });
  return { ...seen, seconds: box && timeOnScreen(view, box) };
}

/** @type {(view: View, box: DOMRect) => number | undefined} Reads the display, because WebKit does not pause a video that was drawn to a canvas. */
function timeOnScreen(view, { left, top, width, height }) {
  const isBright = view.readScreen();
  let frame = 0;
  for (let bit = 0; bit < BITS; bit++) if (isBright(left + ((bit + 0.5) * width) / BITS, top + height / 50)) frame += 2 ** bit;
  // An empty window is bright all over.
  return frame / FPS <= LENGTH_S ? frame / FPS : undefined;
}

/** @type {(view: View, what: string, accept: (seen: Partial<Seen>) => boolean) => Promise<Seen>} */
const sees = (view, what, accept) => until(what, () => look(view), accept);

/** @type {(view: View) => Promise<boolean>} */
const seesSeekBar = (view) => until("a seek bar", () => view.evaluate(() => window.inPlayer(".seek") !== null));

/** @type {(view: View, key: string) => Promise<void>} */
const press = (view, key) =>
  view.evaluate((key) => void window.inPlayer(".stage").dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true })), key);

/** @type {(view: View, way: string, after?: number) => Promise<number>} Waits for moving video, and returns the second that it has reached. */
async function plays(view, way, after = 0) {
  /** @type {(least: number) => Promise<Seen>} */
  const passes = (least) =>
    sees(view, `${way} after second ${least}`, (seen) => seen.way === way && seen.flowing === "true" && !seen.paused && seen.seconds > least);
  // This can still be the frame at which it paused.
  const first = await passes(after);
  return (await passes(first.seconds + PROGRESS_S)).seconds;
}

/** @type {(view: View) => Promise<number>} Hides the page for a while, and returns the second at which it paused. */
async function leave(view) {
  const { seconds } = await sees(view, "a frame", (seen) => seen.seconds > 0);
  await view.setVisibility("hidden");
  await sees(view, "a pause in the hidden page", ({ hidden, paused }) => hidden && paused);
  await sleep(ABSENCE_S * 1000);
  assert.ok((await look(view)).paused, "a hidden page stays paused");
  await view.setVisibility("visible");
  await sees(view, "the page is shown", ({ hidden }) => !hidden);
  return seconds;
}

/** @type {(view: View) => Promise<void>} */
async function returnsToLive(view) {
  await plays(view, "hls");
  await seesSeekBar(view);
  const left = await leave(view);
  const back = await plays(view, "hls", left + PROGRESS_S);
  assert.ok((await look(view)).muted, "it stays muted");
  assert.ok(back > left + ABSENCE_S / 2, `it left at second ${left}, and continued at ${back} instead of live`);
}

/** @type {(view: View, left: number) => Promise<void>} */
async function continuesFrom(view, left) {
  const back = await plays(view, "recording");
  assert.ok(Math.abs(back - left) < ABSENCE_S / 2, `it left at second ${left}, and continued at ${back}`);
}

/** @type {(view: View, key: string, way: string) => Promise<void>} */
async function jump(view, key, way) {
  await seesSeekBar(view);
  await press(view, key);
  await sees(view, way, (seen) => seen.way === way && seen.flowing === "true");
}

/** @type {(view: View) => Promise<void>} */
async function jumpsBackAndForth(view) {
  for (let round = 0; round < JUMPS; round++) {
    await jump(view, "End", "hls");
    await jump(view, "j", "recording");
  }
  await plays(view, "recording");
}

/** @type {(run: Run) => ReturnType<typeof prepare>} With B-frames, as from OBS, the player chooses HLS also where WebKit has WebRTC. */
async function broadcast(run) {
  const stream = await prepare(run);
  stream.publish(pattern(LENGTH_S, "-g 50 -bf 2"));
  return stream;
}

/** @param {Run} run */
export async function webkitJumps(run) {
  const { id } = await broadcast(run);
  await withWebkit(asOldestSafari, async (view) => {
    await view.open(`${run.base}/watch/${id}`);
    await plays(view, "hls");
    run.step("jump between live and the recording");
    try {
      await jumpsBackAndForth(view);
    } catch (cause) {
      // Only a page that no longer answers causes this error. GStreamer can deadlock when it is flushed while it builds its decoder.
      if (cause.name === "TimeoutError") run.expectedFailure("WebKitGTK sometimes hangs between live and the recording", cause);
      throw cause;
    }
  });
}

/** @param {Run} run */
export async function webkit(run) {
  const { browser, base, folder, step } = run;
  const { id, end } = await broadcast(run);
  const html = `<!doctype html><script type="module" src="${base}/player.js"></script>
    <keystone-player stream="${id}" controls autoplay muted></keystone-player>`;
  const site = await serve(browser, html);
  await withWebkit(asOldestSafari, async (view) => {
    /** @type {(name: string, work: () => Promise<unknown>) => Promise<void>} */
    const check = async (name, work) => {
      step(name);
      await work().finally(() => view.screenshot(`${folder}/webkit-${name}.png`));
    };
    await check("watch", async () => {
      await view.open(`${base}/watch/${id}`);
      await returnsToLive(view);
    });
    await check("own-pause", async () => {
      await press(view, "k");
      const left = await leave(view);
      assert.ok((await look(view)).paused, "the viewer's own pause outlasts an absence");
      await press(view, "k");
      await continuesFrom(view, left);
    });
    await check("element", async () => {
      await view.setVisibility("hidden");
      await view.open(site);
      await sees(view, "a player in a background tab", ({ way, hidden }) => way === "hls" && hidden);
      await view.setVisibility("visible");
      await returnsToLive(view);
      assert.equal(await view.evaluate(() => document.querySelector("keystone-player").paused), false);
    });
    await check("replay", async () => {
      await end();
      const { items } = await apiAs(base)("GET", `streams/${id}/recordings`);
      await view.open(`${base}/watch/${id}/${items[0].id}?t=20`);
      await plays(view, "recording", 19);
      // WebKitGTK interrupts only silent video.
      await view.evaluate(() => void Object.assign(window.inPlayer("video"), { muted: true }));
      await continuesFrom(view, await leave(view));
    });
  });
}

/**
 * The viewer of the scenario `month`: `node rewind.mjs RECENT CAMERA REFERENCE`, where the last two are JSON with a `link` and `times`.
 * It watches the camera live, and seeks to each time, in turn with a second page that shows the reference. It then opens a link to each time,
 * and plays from RECENT, where the playlist grows. Prints its measurements as JSON.
 */
import assert from "node:assert/strict";
import { launch, open } from "./browser.mjs";
import { Faults } from "./faults.mjs";
import { decodes } from "./site.mjs";

/** The cameras send 10 fps. */
const LIVE_FRAMES = 30;
const REWOUND_FRAMES = 80;
const SEEK_FRAMES = 2;
/** Single seeks differ by more than the growth that the scenario must detect. */
const SEEK_ROUNDS = 5;
const RECORDED_PLAYLIST = /\/(timeline|[0-9a-f]{32})\.m3u8/;
const RECORDING_PLAYER = ".stage[data-way=recording]";

const recent = process.argv[2];
const { link, times } = JSON.parse(process.argv[3]);
const reference = JSON.parse(process.argv[4]);
const browser = await launch(["--ignore-certificate-errors"]);
const faults = new Faults();
faults.watchBrowser(browser);
const said = [];
const failures = [];
try {
  console.log(JSON.stringify(await visit(await openPage())));
} catch (error) {
  failures.push(error.message);
} finally {
  await browser.close();
}
failures.push(...(await faults.list()));
if (failures.length > 0) {
  console.error([...failures, ...said].join("; ").replaceAll("\n", " "));
  process.exitCode = 1;
}

async function openPage() {
  const page = await open(browser, said, { timezoneId: "UTC" });
  await page.addInitScript(() => {
    for (const event of ["submit", "playing"]) addEventListener(event, () => performance.mark(event), true);
  });
  return page;
}

function median(values) {
  return values.toSorted((a, b) => a - b)[values.length >> 1];
}

async function isMediaPlaylist(response) {
  return RECORDED_PLAYLIST.test(response.url()) && response.ok() && (await response.text()).includes("#EXTINF");
}

function assertStartsAt(playlist, time) {
  const first = Date.parse(/PROGRAM-DATE-TIME:(.+)/.exec(playlist)?.[1]);
  assert.ok(first <= Date.parse(time) && Date.parse(time) - first < 60_000, `${time} plays from ${first}`);
}

/** Returns the result of `action`, which must make the page load a playlist from `time`. */
async function playsFrom(page, time, action) {
  const response = page.waitForResponse(isMediaPlaylist).then((playlist) => playlist.text());
  const [result, playlist] = await Promise.all([action(), response]);
  assertStartsAt(playlist, time);
  return result;
}

/** The page shows it by itself only after the first rollover, which can happen at any moment. */
async function showTimeline(page) {
  await page.getByRole("button", { name: "Timeline", exact: true }).evaluate((button) => {
    if (button.ariaExpanded === "false") button.click();
  });
}

/** Enters a time in the timeline's form, and returns the milliseconds until it plays. */
async function seek(page, time) {
  const field = page.getByLabel("Date and time");
  await field.fill(time.replace(/(:00)?Z$/, ""));
  await page.evaluate(() => performance.clearMarks());
  await field.press("Enter");
  await page.waitForFunction(() => performance.getEntriesByName("playing").length > 0, undefined, { polling: 100 });
  await decodes(page.locator(RECORDING_PLAYER), SEEK_FRAMES);
  return page.evaluate(() => performance.measure("seek", "submit", "playing").duration);
}

/**
 * Returns how many milliseconds longer a playlist takes if the edge has not read its recording before.
 * Each recording gives one sample, and the page's own work varies too much for so few. So the requests are made beside the page.
 */
async function timeUncachedReads(page, positions) {
  const response = page.waitForResponse(isMediaPlaylist);
  await seek(page, recent);
  const url = new URL((await response).url());
  const read = async (time) => {
    url.searchParams.set("from", time);
    const startedAt = performance.now();
    const playlist = await page.request.get(url.href, { ignoreHTTPSErrors: true });
    const ms = performance.now() - startedAt;
    assertStartsAt(await playlist.text(), time);
    return ms;
  };
  // Opens the connection.
  await read(recent);
  const delaysMs = [];
  for (const time of positions) {
    const uncachedMs = await read(time);
    const cachedMs = await read(time);
    delaysMs.push(uncachedMs - cachedMs);
  }
  // A reload of the growing playlist would be taken for the next seek's.
  await seek(page, positions.at(-1));
  return median(delaysMs);
}

async function timeSeeks(page) {
  const referencePage = await openPage();
  await referencePage.goto(reference.link);
  await showTimeline(referencePage);
  await showTimeline(page);
  // Both cameras must start the rounds in the same state.
  await timeUncachedReads(referencePage, reference.times);
  const uncachedDelayMs = await timeUncachedReads(page, times);
  const timed = (where, time) => playsFrom(where, time, () => seek(where, time));
  const seeksMs = [];
  const referenceMs = [];
  for (let round = 0; round < SEEK_ROUNDS; round++) {
    for (const [index, time] of times.entries()) {
      referenceMs.push(await timed(referencePage, reference.times[index]));
      seeksMs.push(await timed(page, time));
    }
  }
  await referencePage.close();
  return {
    uncached_seek_ms: median(seeksMs) + uncachedDelayMs,
    seek_ms: median(seeksMs),
    reference_seek_ms: median(referenceMs),
  };
}

async function visit(page) {
  const devtools = await page.context().newCDPSession(page);
  const heap = async () => {
    await devtools.send("HeapProfiler.collectGarbage");
    return (await devtools.send("Runtime.getHeapUsage")).usedSize;
  };
  const play = async (time, frames) => {
    await page.goto(time ? `${link}&t=${time}` : link);
    await decodes(page.locator(time ? RECORDING_PLAYER : ".stage"), frames);
    const { entries, now } = await page.evaluate(() => ({
      entries: performance.getEntries().map((entry) => entry.toJSON()),
      now: performance.now(),
    }));
    const playlists = entries.filter(({ name }) => RECORDED_PLAYLIST.test(name));
    return {
      playlists,
      kbps: playlists.reduce((bits, { transferSize }) => bits + 8 * transferSize, 0) / (now - playlists[0]?.startTime),
      heap: await heap(),
    };
  };
  const live = await play(undefined, LIVE_FRAMES);
  const seeks = await timeSeeks(page);
  const heaps = [live.heap, await heap()];
  for (const time of times) {
    const linked = await playsFrom(page, time, () => play(time, SEEK_FRAMES));
    heaps.push(linked.heap);
  }
  const rewound = await play(recent, REWOUND_FRAMES);
  return {
    live_playlists: live.playlists.length,
    rewound_kbps: rewound.kbps,
    ...seeks,
    heap_mib: Math.max(...heaps, rewound.heap) / 2 ** 20,
  };
}

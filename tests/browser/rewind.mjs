/**
 * The viewer of the scenario `month`: `node rewind.mjs LINK RECENT TIME…`. It watches live, seeks to each time in that page, and opens a link
 * to each. It then plays from RECENT, where the playlist grows. Prints its measurements as JSON.
 */
import assert from "node:assert/strict";
import { launch, open } from "./browser.mjs";
import { decodes } from "./site.mjs";

/** The cameras send 10 fps. */
const LIVE_FRAMES = 30;
const REWOUND_FRAMES = 80;
const SEEK_FRAMES = 2;
/** Single seeks differ by more than the growth that the scenario must detect. */
const SEEK_ROUNDS = 5;
const RECORDED_PLAYLIST = /\/(timeline|[0-9a-f]{32})\.m3u8/;
const RECORDING_PLAYER = ".stage[data-way=recording]";

const [link, recent, ...times] = process.argv.slice(2);
const browser = await launch(["--ignore-certificate-errors"]);
const said = [];
try {
  console.log(JSON.stringify(await visit(await open(browser, said, { timezoneId: "UTC" }))));
} catch (error) {
  console.error([error.message, ...said].join("; ").replaceAll("\n", " "));
  process.exitCode = 1;
} finally {
  await browser.close();
}

async function isMediaPlaylist(response) {
  return RECORDED_PLAYLIST.test(response.url()) && response.ok() && (await response.text()).includes("#EXTINF");
}

/** Returns the result of `action`, which must make the page load a playlist from `time`. */
async function playsFrom(page, time, action) {
  const response = page.waitForResponse(isMediaPlaylist).then((playlist) => playlist.text());
  const [result, playlist] = await Promise.all([action(), response]);
  const first = Date.parse(/PROGRAM-DATE-TIME:(.+)/.exec(playlist)?.[1]);
  assert.ok(first <= Date.parse(time) && Date.parse(time) - first < 60_000, `${time} plays from ${first}`);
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

async function visit(page) {
  const devtools = await page.context().newCDPSession(page);
  await page.addInitScript(() => {
    for (const event of ["submit", "playing"]) addEventListener(event, () => performance.mark(event), true);
  });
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
  await showTimeline(page);
  const seeksMs = [];
  for (let round = 0; round < SEEK_ROUNDS; round++) {
    for (const time of times) seeksMs.push(await playsFrom(page, time, () => seek(page, time)));
  }
  const heaps = [live.heap, await heap()];
  for (const time of times) {
    const linked = await playsFrom(page, time, () => play(time, SEEK_FRAMES));
    heaps.push(linked.heap);
  }
  const rewound = await play(recent, REWOUND_FRAMES);
  return {
    live_playlists: live.playlists.length,
    rewound_kbps: rewound.kbps,
    // The edge has not read these recordings before. They are too few for a steady median, and noise only adds time.
    first_seek_ms: Math.min(...seeksMs.slice(0, times.length)),
    seek_ms: seeksMs.toSorted((a, b) => a - b)[seeksMs.length >> 1],
    heap_mib: Math.max(...heaps, rewound.heap) / 2 ** 20,
  };
}

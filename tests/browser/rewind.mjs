/**
 * The viewer of the scenario `month`: `node rewind.mjs LINK RECENT TIME…`. It watches live, opens a link to each time, and then plays from
 * RECENT, where the playlist grows. Prints its measurements as JSON.
 */
import assert from "node:assert/strict";
import { launch, open } from "./browser.mjs";
import { decodes } from "./site.mjs";

/** The cameras send 10 fps. */
const LIVE_FRAMES = 30;
const REWOUND_FRAMES = 80;
const RECORDED_PLAYLIST = /\/(timeline|[0-9a-f]{32})\.m3u8/;

const [link, recent, ...times] = process.argv.slice(2);
const browser = await launch(["--ignore-certificate-errors"]);
const said = [];
try {
  console.log(JSON.stringify(await visit(await open(browser, said))));
} catch (error) {
  console.error([error.message, ...said].join("; ").replaceAll("\n", " "));
  process.exitCode = 1;
} finally {
  await browser.close();
}

async function isMediaPlaylist(response) {
  return RECORDED_PLAYLIST.test(response.url()) && response.ok() && (await response.text()).includes("#EXTINF");
}

async function visit(page) {
  const devtools = await page.context().newCDPSession(page);
  await page.addInitScript(() => addEventListener("playing", () => performance.mark("playing"), true));
  const play = async (time, frames) => {
    await page.goto(time ? `${link}&t=${time}` : link);
    await decodes(page.locator(time ? ".stage[data-way=recording]" : ".stage"), frames);
    await page.waitForFunction(() => performance.getEntriesByName("playing").length > 0);
    const { entries, now } = await page.evaluate(() => ({
      entries: performance.getEntries().map((entry) => entry.toJSON()),
      now: performance.now(),
    }));
    const playlists = entries.filter(({ name }) => RECORDED_PLAYLIST.test(name));
    await devtools.send("HeapProfiler.collectGarbage");
    return {
      playlists,
      seekMs: entries.find(({ name }) => name === "playing").startTime - playlists[0]?.startTime,
      kbps: playlists.reduce((bits, { transferSize }) => bits + 8 * transferSize, 0) / (now - playlists[0]?.startTime),
      heap: (await devtools.send("Runtime.getHeapUsage")).usedSize,
    };
  };
  const live = await play(undefined, LIVE_FRAMES);
  const seeks = [];
  for (const time of times) {
    await page.goto("about:blank");
    const response = page.waitForResponse(isMediaPlaylist).then((playlist) => playlist.text());
    const [seek, playlist] = await Promise.all([play(time, 2), response]);
    const dates = [...playlist.matchAll(/PROGRAM-DATE-TIME:(.+)/g)].map(([, date]) => Date.parse(date));
    assert.ok(dates[0] <= Date.parse(time) && Date.parse(time) - dates[0] < 60_000, `${time} plays from ${dates[0]}`);
    seeks.push(seek);
  }
  const rewound = await play(recent, REWOUND_FRAMES);
  return {
    live_playlists: live.playlists.length,
    rewound_kbps: rewound.kbps,
    seek_ms: seeks.map(({ seekMs }) => seekMs).sort((a, b) => a - b)[seeks.length >> 1],
    heap_mib: Math.max(...[live, rewound, ...seeks].map(({ heap }) => heap)) / 2 ** 20,
  };
}

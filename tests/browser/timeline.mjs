/** A stream's timeline across rollovers and gaps, judged by the frames that the player decodes. Needs ffmpeg and psql. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { open } from "./browser.mjs";
import { pattern } from "./pattern.mjs";
import { violations } from "./pictures.mjs";
import { near, PHONE, prepare, press, shows } from "./player.mjs";
import { sql } from "./sql.mjs";

const ROLLOVER_S = 6;
const PLAYLIST_KBPS_MAX = 50;
const HEAP_RATIO_MAX = 1.2;
const HOUR_MS = 3_600_000;
/** Hours since 1970. In Berlin, both this hour and the next begin at 02:00. */
const REPEATED_HOUR = Date.parse("2025-10-26T00:00Z") / HOUR_MS;
const ZONE = { timezoneId: "Europe/Berlin" };

/**
 * @typedef {import("playwright-core").Page} Page
 * @typedef {import("./fixtures.mjs").Run} Run
 */

/** @type {(ms: number) => string} The normalized value of a `datetime-local` input. */
const inZone = (ms) =>
  new Date(ms).toLocaleString("sv", { timeZone: ZONE.timezoneId }).replace(" ", "T").replace(/:00$/, "");

/** @type {(page: Page, value: string) => Promise<void>} */
async function goTo(page, value) {
  await page.getByLabel("Date and time").fill(value);
  await page.getByRole("button", { name: "Go", exact: true }).click();
}

/** @type {(tools: import("./fixtures.mjs").Tools) => Promise<object>} */
export async function timeline(tools) {
  const cluster = await tools.startCluster([], { RECORDING_ROLLOVER_SECONDS: String(ROLLOVER_S) });
  const run = { ...tools, ...cluster };
  const { id, owner, publish, end } = await prepare(run);
  const flv = pattern(150, "-g 50");
  publish(flv);
  const page = await open(run.browser, run.said, ZONE);
  const kbps = await rewind(run, page, id);

  run.step("a second broadcast follows a gap");
  const spans = async () => (await (await fetch(`${run.base}/api/v1/streams/${id}/timeline`)).json()).spans;
  await press(page, "End");
  await end();
  await page.getByText("The stream has ended").waitFor();
  await retention(run, owner, id);
  const first = await spans();
  publish(flv);
  await shows(page, "webrtc", (seconds) => seconds > 10 && seconds < 25);
  await owner.goto(`${run.base}/streams/${id}/recordings`);
  await owner.getByText("1 gap in the last 7 days").click();
  await owner.getByText("The stream was offline.").waitFor();
  await end();
  await owner.close();
  await byClock(run, page, Date.parse(first[0].from), Date.parse(first.at(-1).to));
  await page.close();
  return { kbps, heap: await history(run, id, first) };
}

/** @type {(run: Run, page: Page, id: string) => Promise<number>} Returns the playlist traffic of a rewound viewer. */
async function rewind({ base, step }, page, id) {
  step("a viewer who stays live loads no playlist");
  const playlists = [];
  page.on("requestfinished", (request) => request.url().includes(".m3u8") && playlists.push(request.sizes()));
  await page.goto(`${base}/watch/${id}`);
  await shows(page, "webrtc", (seconds) => seconds > 3 * ROLLOVER_S);
  await page.locator(".seek input").focus();
  assert.equal(playlists.length, 0);

  step("a rewound viewer crosses three rollovers without an interruption");
  const started = Date.now();
  await press(page, "j");
  const from = await shows(page, "recording");
  await shows(page, "recording", (seconds) => seconds > from + 1);
  const interruptions = await page.locator(".stage video").evaluateHandle((video) => {
    const events = [];
    const note = (/** @type {Event} */ { type }) =>
      events.push(`${type} at ${video.currentTime} s of ${video.duration}`);
    for (const type of ["emptied", "seeking", "waiting"]) video.addEventListener(type, note);
    return events;
  });
  await shows(page, "recording", (seconds) => seconds > from + 1 + 3 * ROLLOVER_S);
  assert.deepEqual(await interruptions.jsonValue(), []);
  const bytes = (await Promise.all(playlists)).flatMap(Object.values).reduce((sum, size) => sum + size);
  const kbps = Math.round((8 * bytes) / (Date.now() - started));
  assert.ok(kbps <= PLAYLIST_KBPS_MAX, `${kbps} kbit/s of playlists`);
  return kbps;
}

/** @type {(run: Run, owner: Page, id: string) => Promise<void>} */
async function retention({ base, step, shot }, owner, id) {
  step("the owner keeps a recording, and sets the retention");
  await owner.goto(`${base}/streams/${id}/recordings`);
  await owner.getByLabel("Keep", { exact: true }).last().check();
  await owner.getByRole("button", { name: "Change retention" }).click();
  await owner.getByLabel("Days to keep").fill("900");
  await shot(owner, "retention-dialog");
  await owner.getByRole("button", { name: "Save" }).click();
  await owner.getByText("Recordings are kept for 900 days.").waitFor();
  await owner.getByText("can be restored for 3 days").waitFor();
  await owner.reload();
  await owner.getByRole("checkbox", { name: "Keep", checked: true }).waitFor();
  await shot(owner, "retention");
  assert.deepEqual(await violations(owner), []);
}

/** @type {(run: Run, page: Page, start: number, stop: number) => Promise<void>} The first broadcast lasted from `start` to `stop`. */
async function byClock({ browser, said, step }, page, start, stop) {
  step("the date picker leads to the frame of that time");
  await page.reload();
  await goTo(page, inZone(start + 5_000));
  await shows(page, "recording");
  await press(page, "k");
  await goTo(page, inZone(start + 15_000));
  const second = await shows(page, "recording", near(15 - (start % 1000) / 1000));

  step("a clip spans recordings");
  await page.getByRole("button", { name: "Clip" }).click();
  await page.getByRole("button", { name: "Start here" }).click();
  assert.equal(await page.getByLabel("Start", { exact: true }).inputValue(), inZone(start + 15_000));
  await page.getByLabel("End", { exact: true }).fill(inZone(start + 30_000));
  const url = await page.getByRole("link", { name: "Download clip" }).evaluate(({ href }) => href);
  const seconds = Number(
    execFileSync("ffprobe", [..."-v error -show_entries format=duration -of csv=p=0".split(" "), url]),
  );
  assert.ok(near(16, 1.5)(seconds), `the clip lasts ${seconds} s`);

  step("a link leads to the same frame in another zone");
  await page.getByRole("button", { name: "Link to this time" }).click();
  const other = await open(browser, said, { ...PHONE, timezoneId: "Asia/Tokyo" });
  await other.goto(await page.locator(".copy code").textContent());
  assert.ok(near(second, 2)(await shows(other, "recording")));
  await other.close();

  step("playback continues after the gap");
  await goTo(page, inZone(stop - 3_000));
  await shows(page, "recording", near((stop - start) / 1000 - 3.5, 1));
  await press(page, "k");
  await shows(page, "recording", near(3, 1));
  assert.deepEqual(await violations(page), []);
}

/** @type {(run: Run & { data: string }, id: string, from: number, to: number) => void} Lists a recording for each of these hours. Its id is the hour. */
function listHours({ data }, id, from, to) {
  const statement = `WITH added AS (
      INSERT INTO recordings (id, stream_id, title, keep, started_at, stopped_at, finished_at, duration_ms, bytes)
      SELECT lpad(hour::text, 32, '0')::uuid, '${id}', 'History', true, ended - interval '1 hour', ended, ended, ${HOUR_MS}, 1
      FROM generate_series(${REPEATED_HOUR + from}, ${REPEATED_HOUR + to}) AS hour, to_timestamp((hour + 1) * 3600) AS ended
      RETURNING id, started_at, stopped_at)
    INSERT INTO recording_spans SELECT id, time_to_ms(started_at), time_to_ms(stopped_at) FROM added`;
  sql(data, statement);
}

/** @type {(run: Run & { data: string }, id: string, spans: { recording: string, from: string }[]) => Promise<number[]>} Returns the page's heap sizes. */
async function history(run, id, spans) {
  const { browser, base, data, said, step, folder } = run;
  for (const [index, { recording, from }] of spans.slice(0, 2).entries()) {
    const copy = `${data}/recordings/${id}/${String(REPEATED_HOUR + index).padStart(32, "0")}`;
    cpSync(`${data}/recordings/${id}/${recording}`, copy, { recursive: true });
    const moved = (/** @type {string} */ ms) => Number(ms) - Date.parse(from) + (REPEATED_HOUR + index) * HOUR_MS;
    writeFileSync(
      `${copy}/index.m3u8`,
      readFileSync(`${copy}/index.m3u8`, "utf8").replace(/(?<=#KEYSTONE-SEGMENT:)\d+/g, moved),
    );
  }
  const visit = async (/** @type {object} */ options) => {
    const page = await open(browser, said, { ...ZONE, ...options });
    await page.goto(`${base}/watch/${id}?t=2025-10-26T02:00:00+02:00`);
    await shows(page, "recording");
    await press(page, "k");
    await page.locator(".ruler .recorded").first().waitFor();
    const session = await page.context().newCDPSession(page);
    await session.send("HeapProfiler.collectGarbage");
    return { page, heap: (await session.send("Runtime.getHeapUsage")).usedSize };
  };

  step("the heap is the same with two hours of history and with 300 days");
  listHours(run, id, 0, 1);
  const young = await visit({});
  await young.page.close();
  listHours(run, id, -270 * 24, -4);
  listHours(run, id, 2, 30 * 24);
  const { page, heap } = await visit({});
  assert.ok(heap <= HEAP_RATIO_MAX * young.heap, `${heap} bytes instead of ${young.heap}`);
  await page.screenshot({ path: `${folder}/timeline.png` });

  step("a recording's thumbnail loads only when it is scrolled into view");
  const isThumbnail = (/** @type {string} */ url) => /\/\d{32}\.jpg/.test(url);
  const loaded = await page.evaluate(() => performance.getEntriesByType("resource").map(({ name }) => name));
  assert.deepEqual(loaded.filter(isThumbnail), []);
  const thumbnail = page.waitForRequest((request) => isThumbnail(request.url()));
  await page.locator(".card").last().scrollIntoViewIfNeeded();
  await thumbnail;

  step("both 02:00 of the night in which clocks go back can be played");
  await page.getByLabel("Zoom").selectOption("6 hours");
  for (const [index, zone] of [
    [1, "GMT+1"],
    [0, "GMT+2"],
  ]) {
    await page.getByLabel("This time occurs twice").selectOption({ index });
    await page.getByRole("button", { name: "Go", exact: true }).click();
    await shows(page, "recording", near((Date.parse(spans[index].from) - Date.parse(spans[0].from)) / 1000));
    await page.locator(".seek-row .time", { hasText: zone }).waitFor();
  }
  assert.equal(await page.locator(".tick", { hasText: /^2:30/ }).count(), 2);

  step("a click into a gap says so");
  await page.locator(".ruler").click({ position: { x: 100, y: 10 } });
  await page.getByText(/^There is no recording of/).waitFor();
  await page.getByRole("button", { name: "Clip" }).click();
  await page.screenshot({ path: `${folder}/timeline-gap.png` });

  const phone = (await visit({ ...PHONE, viewport: { width: 390, height: 844 } })).page;
  await phone.screenshot({ path: `${folder}/timeline-phone.png` });
  assert.deepEqual(await violations(phone), []);
  return [young.heap, heap];
}

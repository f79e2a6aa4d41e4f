import { setImmediate as turn } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import Hls, { type LoaderConfiguration, type LoaderContext } from "hls.js/light";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { hedgedLoader } from "../src/play/hedged-loader";
import { Push } from "../src/play/hls-push";

const LIVE = "https://live.example/live";
const PART_MS = 200;
const ROUND_TRIP_MS = 20;
const PART_BYTES = 1_000;
const CONFIG = { loadPolicy: { maxTimeToFirstByteMs: 10_000, maxLoadTimeMs: 30_000 } } as LoaderConfiguration;

interface Pushed {
  url: string;
  signal: AbortSignal;
  body: ReadableStreamDefaultController<Uint8Array>;
}

/** A single edge. `requested` has the URLs of ordinary requests. */
let edge: { requested: string[]; responses: Pushed[]; header: string; status: number; pushStatus: number };

class OrdinaryRequest {
  readyState = 0;
  response = "ordinary";
  responseText = "ordinary";
  onreadystatechange?: () => void;
  getAllResponseHeaders = () => edge.header;
  getResponseHeader = () => "1";
  open = (_: string, url: string) => edge.requested.push(url);
  abort = () => undefined;
  send = () =>
    setTimeout(() => Object.assign(this, { readyState: 4, status: edge.status }).onreadystatechange?.(), ROUND_TRIP_MS);
}

async function fetchPushed(url: string, { signal }: { signal: AbortSignal }) {
  const start = (body: Pushed["body"]) => {
    edge.responses.push({ url, signal, body });
    signal.addEventListener("abort", () => body.error(signal.reason));
  };
  return { ok: edge.pushStatus === 200, body: new ReadableStream({ start }) };
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  edge = { requested: [], responses: [], header: "x-keystone-push: 1", status: 200, pushStatus: 200 };
  const held = new Set<string>();
  const request = async (name: string, _: unknown, run: (lock: unknown) => Promise<unknown>) =>
    held.has(name) ? run(null) : run(held.add(name)).finally(() => held.delete(name));
  vi.stubGlobal("navigator", { locks: { request } });
  vi.stubGlobal("XMLHttpRequest", OrdinaryRequest);
  vi.stubGlobal("fetch", fetchPushed);
  useProtocol("http/1.1");
});
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

function useProtocol(nextHopProtocol: string): void {
  const entry = { name: `${LIVE}/cam.m3u8`, nextHopProtocol } as PerformanceResourceTiming;
  vi.spyOn(performance, "getEntriesByType").mockReturnValue([entry]);
}

async function pass(ms: number): Promise<void> {
  await turn();
  await vi.advanceTimersByTimeAsync(ms);
}

const media = (index: number) => new Uint8Array(PART_BYTES).fill(index);
const response = () => edge.responses.at(-1) as Pushed;

/** Part `index` and those before it, `count` in all. */
function update(index: number, count = 1): Uint8Array {
  const playlist = gzipSync(`cam.${index}.m4s?v={$v}`);
  const indexes = Array.from({ length: count }, (_, offset) => index - count + 1 + offset);
  const parts = indexes.map((each) => ({ name: `cam.${each}.m4s`, size: PART_BYTES }));
  const head = Buffer.from(JSON.stringify({ msn: 7, part: index + 1, playlist: playlist.length, parts }));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(head.length);
  return Buffer.concat([length, head, playlist, ...indexes.map(media)]);
}

/** A player that has loaded the playlist. */
async function joining() {
  const push = new Push(vi.fn());
  const Loader = hedgedLoader(Hls.DefaultConfig.loader, () => PART_MS, push);
  const load = (context: object) => {
    const loader = new Loader(Hls.DefaultConfig);
    const result = new Promise((resolve) =>
      loader.load(context as LoaderContext, CONFIG, {
        onSuccess: ({ data }) => resolve(data instanceof ArrayBuffer ? new Uint8Array(data) : data),
        onError: ({ code }) => resolve(code),
        onTimeout: () => resolve("timeout"),
        onAbort: () => resolve("aborted"),
      }),
    );
    return Object.assign(result, { loader });
  };
  const reload = (index: number, name = "cam") =>
    load({ url: `${LIVE}/${name}.fmp4.m3u8?v=me&_HLS_msn=7&_HLS_part=${index}&_HLS_skip=YES`, level: name });
  const part = (index: number) =>
    load({ url: `${LIVE}/cam.${index}.m4s?v=me`, frag: { level: "cam" }, part: { index, fragment: { sn: 7 } } });
  const receive = async (index: number) => {
    const playlist = reload(index);
    await pass(PART_MS);
    response().body.enqueue(update(index));
    expect(await playlist).toBe(`cam.${index}.m4s?v=me`);
    expect(await part(index)).toEqual(media(index));
  };
  await ordinary(load({ url: `${LIVE}/cam.fmp4.m3u8?v=me`, level: "cam" }));
  await ordinary(load({ url: `${LIVE}/cam.mp4?v=me`, frag: { level: "cam" } }));
  edge.requested = [];
  return { push, reload, part, receive };
}

/** A player that also has part 0, from a pushed response if it got one. */
async function player() {
  const joined = await joining();
  const count = edge.responses.length;
  const first = joined.part(0);
  await pass(ROUND_TRIP_MS);
  if (edge.responses.length > count && !response().signal.aborted) response().body.enqueue(update(0));
  await first;
  edge.requested = [];
  return joined;
}

async function ordinary(result: Promise<unknown>, withinMs = ROUND_TRIP_MS): Promise<void> {
  await pass(withinMs);
  expect(await Promise.race([result, turn("pending")])).toBe("ordinary");
}

test("one response serves every playlist and part, and the next continues where it has ended", async () => {
  const { push, receive } = await player();
  for (let index = 1; index <= 100; index++) await receive(index);
  response().body.close();
  await receive(101);
  expect(edge.responses.map(({ url }) => url)).toEqual(
    [0, 101].map((index) => `${LIVE}/cam.fmp4.push?v=me&_HLS_msn=7&_HLS_part=${index}`),
  );
  expect(edge.requested).toEqual([]);
  expect(push.isSteady).toBe(true);
  push.close();
  expect(response().signal.aborted).toBe(true);
});

test("a player that joins far back requests none of the parts that exist already", async () => {
  const { push, part, receive } = await joining();
  const first = part(0);
  await pass(3 * ROUND_TRIP_MS);
  response().body.enqueue(update(29, 30));
  expect(await first).toEqual(media(0));
  await pass(PART_MS);
  for (let index = 1; index < 30; index++) expect(await part(index)).toEqual(media(index));
  await receive(30);
  expect(push.isSteady).toBe(false);
  expect(edge.requested).toEqual([]);
});

test("a response that never starts delays two parts, and is then closed", async () => {
  const { part } = await joining();
  await ordinary(part(0), 100);
  await ordinary(part(1), 60);
  expect(response().signal.aborted).toBe(true);
});

test("a part of the previous rendition opens no response for the next", async () => {
  const { reload, part } = await joining();
  await ordinary(reload(1, "cam.144p"));
  await ordinary(part(0));
  expect(edge.responses).toEqual([]);
});

test("an update may be split anywhere", async () => {
  const { reload, part } = await player();
  const playlist = reload(1);
  await pass(0);
  for (const byte of update(1)) response().body.enqueue(Uint8Array.of(byte));
  expect(await playlist).toBe("cam.1.m4s?v=me");
  expect(await part(1)).toEqual(media(1));
});

test("an edge that makes no offer is not asked", async () => {
  edge.header = "";
  await ordinary((await player()).reload(1));
  expect(edge.responses).toEqual([]);
});

test("refusals cost no time, and are retried ever more rarely", async () => {
  edge.pushStatus = 404;
  const { reload, part } = await player();
  for (let index = 1; index <= 100; index++) {
    await ordinary(reload(index));
    await ordinary(part(index), PART_MS - ROUND_TRIP_MS);
  }
  expect(edge.responses).toHaveLength(5);
});

test.each<[string, (body: Pushed["body"]) => void]>([
  ["breaks", (body) => body.error(new TypeError("network error"))],
  ["ends early", (body) => body.close()],
  ["has other content", (body) => body.enqueue(Buffer.from("<!doctype html>"))],
])("when the response %s, an ordinary request follows at once", async (_, fail) => {
  const { reload, receive } = await player();
  await receive(1);
  const playlist = reload(2);
  fail(response().body);
  await ordinary(playlist);
  expect(edge.responses).toHaveLength(1);
});

test("a part that is cut off is requested", async () => {
  const { part, receive } = await player();
  await receive(1);
  response().body.enqueue(update(2).subarray(0, -1));
  const cut = part(2);
  response().body.close();
  await ordinary(cut);
});

test("a hung response delays a part by 160 ms, and is then closed", async () => {
  const { reload, part, receive } = await player();
  await receive(1);
  await ordinary(reload(2), PART_MS + 100);
  await ordinary(part(2), 60);
  expect(response().signal.aborted).toBe(true);
  await ordinary(reload(3));
});

test("a refusal reaches hls.js although the response hangs", async () => {
  const { reload } = await player();
  edge.status = 401;
  const playlist = reload(1);
  await pass(PART_MS + 100);
  expect(await playlist).toBe(401);
});

test("a response that loses narrowly to a reload is kept", async () => {
  const { reload, part, receive } = await player();
  await ordinary(reload(1), PART_MS + 100);
  const late = part(1);
  await pass(10);
  response().body.enqueue(update(1));
  expect(await late).toEqual(media(1));
  await receive(2);
  expect(edge.requested).toHaveLength(1);
});

test.each([
  ["a proxy that holds back the end of each part", PART_MS, []],
  ["a slow link, whose rate is reported,", 2 * PART_MS, [[20_000]]],
])("%s ends the response after three parts", async (_, transferMs, rates) => {
  const { push, part } = await joining();
  void part(1);
  await pass(0);
  for (const index of [1, 2, 3]) {
    expect(response().signal.aborted).toBe(false);
    response().body.enqueue(update(index).subarray(0, -1));
    await pass(transferMs);
    response().body.enqueue(update(index).subarray(-1));
    await pass(0);
  }
  expect(vi.mocked(push.onCongestion)?.mock.calls).toEqual(rates);
  expect(response().signal.aborted).toBe(true);
});

test("a part reports the time of its transfer, and not how long it has waited", async () => {
  const { part, receive } = await player();
  await receive(1);
  response().body.enqueue(update(2).subarray(0, -400));
  await pass(120);
  response().body.enqueue(update(2).subarray(-400));
  await pass(500);
  const waited = part(2);
  await waited;
  const end = performance.now();
  expect(waited.loader.stats.loading).toEqual({ start: end - 120 - ROUND_TRIP_MS, first: end - 120, end });
});

test("the end of a part that a proxy holds back does not make the link look slow", async () => {
  const { part } = await joining();
  const first = part(0);
  await pass(0);
  response().body.enqueue(update(0).subarray(0, -600));
  await pass(8);
  response().body.enqueue(update(0).subarray(-600, -200));
  await pass(PART_MS);
  response().body.enqueue(update(0).subarray(-200));
  await first;
  const { loading } = first.loader.stats;
  expect(loading.end - loading.first).toBe(10);
});

test.each(["completed", "aborted"])("a change of rendition closes the response once its part is %s", async (end) => {
  const { reload, part, receive } = await player();
  await receive(1);
  response().body.enqueue(update(2).subarray(0, -400));
  const loading = part(2);
  await pass(0);
  await ordinary(reload(3, "cam.144p"));
  expect(loading.loader.stats).toMatchObject({ loaded: 600, total: PART_BYTES });
  if (end === "aborted") loading.loader.abort();
  else response().body.enqueue(update(2).subarray(-400));
  expect(await loading).toEqual(end === "aborted" ? end : media(2));
  expect(response().signal.aborted).toBe(true);
});

test("a player that takes no parts gets no more", async () => {
  const { reload, receive } = await player();
  await receive(1);
  for (let index = 2; index <= 18; index++) response().body.enqueue(update(index));
  await pass(60_000);
  expect(response().signal.aborted).toBe(true);
  await ordinary(reload(19));
});

test.each([
  ["http/1.1", 2],
  ["h2", 8],
])("over %s, %i of eight players hold a response", async (protocol, count) => {
  useProtocol(protocol);
  for (let started = 0; started < 8; started++) void (await player()).reload(1);
  await pass(0);
  expect(edge.responses).toHaveLength(count);
});

test.each([
  ["http/1.1", 2],
  ["h2", 8],
])("over %s, %i of a page's eight reloads wait at the edge, and the rest in the page", async (protocol, held) => {
  useProtocol(protocol);
  edge.header = "";
  const players = [];
  for (let count = 0; count < 8; count++) players.push(await player());
  const reloads = players.map(({ reload }) => reload(1));
  expect(edge.requested).toHaveLength(held);
  await pass(PART_MS);
  for (const reload of reloads) await ordinary(reload);
  expect(edge.requested).toHaveLength(8);
});

test("a player without a pushed response holds no connection beside those that have one", async () => {
  for (let count = 0; count < 2; count++) await (await player()).receive(1);
  const { reload } = await player();
  const playlist = reload(1);
  await pass(PART_MS - 1);
  expect(edge.requested).toEqual([]);
  await ordinary(playlist, 1 + ROUND_TRIP_MS);
});

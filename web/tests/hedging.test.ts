import Hls, { type LoaderConfiguration, type LoaderContext } from "hls.js/light";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { hedgedLoader } from "../src/play/hedged-loader";

const PART = "/live/a.1.m4s";
const RELOAD = "/live/a.m3u8?_HLS_msn=1";
const HUNG: Reply = { firstByteMs: 1e6 };
type Reply = { firstByteMs: number; bodyMs?: number; status?: number };

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] }));
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

/** Runs the real loader of hls.js. Returns a function that loads a URL, whose requests get `replies`; the last one is reused. */
async function player(rttMs: number, header = "x-keystone-peers: 1") {
  let urls: string[] = [];
  let replies: Reply[] = [];
  let inFlight = 0;
  class Request {
    readyState = 0;
    response = "body";
    onreadystatechange?: () => void;
    getAllResponseHeaders = () => header;
    getResponseHeader = () => "1";
    open = (_: string, url: string) => urls.push(url);
    abort = () => this.#advance(4, 0);
    send() {
      const { firstByteMs, bodyMs = 0, status = 200 } = replies[urls.length - 1] ?? replies.at(-1) ?? HUNG;
      expect(++inFlight).toBeLessThanOrEqual(3);
      setTimeout(() => this.#advance(2, status), firstByteMs);
      setTimeout(() => this.#advance(4, status), firstByteMs + bodyMs);
    }
    #advance(readyState: number, status: number) {
      if (this.readyState === 4) return;
      if (readyState === 4) inFlight--;
      Object.assign(this, { readyState, status }).onreadystatechange?.();
    }
  }
  vi.stubGlobal("XMLHttpRequest", Request);
  const Loader = hedgedLoader(Hls.DefaultConfig.loader, () => 200);
  const config = { loadPolicy: { maxTimeToFirstByteMs: 10_000, maxLoadTimeMs: 30_000 } } as LoaderConfiguration;
  const load = async (url: string, ...given: Reply[]) => {
    urls = [];
    replies = given;
    const loader = new Loader(Hls.DefaultConfig);
    const start = performance.now();
    const onSuccess = vi.fn();
    const onError = vi.fn();
    loader.load({ url } as LoaderContext, config, { onSuccess, onError, onTimeout: onError });
    while (onSuccess.mock.calls.length + onError.mock.calls.length === 0) vi.advanceTimersToNextTimer();
    loader.destroy();
    expect(inFlight).toBe(0);
    return { urls, ms: performance.now() - start, ok: onSuccess.mock.calls.length === 1 && !loader.stats.aborted };
  };
  expect((await load("/live/a.m3u8", { firstByteMs: rttMs })).urls).toHaveLength(1);
  await load(PART, { firstByteMs: rttMs });
  return load;
}

test.each([
  [PART, 20, 100],
  [RELOAD, 20, 300],
  [PART, 150, 425],
])("a hung request for %s at a round trip of %i ms completes in %i ms", async (url, rttMs, ms) => {
  const load = await player(rttMs);
  expect(await load(url, HUNG, { firstByteMs: rttMs })).toMatchObject({ ms, ok: true });
});

test("a single server gets no repeats, however slow it is", async () => {
  const load = await player(20, "");
  expect((await load(PART, { firstByteMs: 5_000 })).urls).toEqual([PART]);
});

test("a long outage costs ten repeats in all, and timely responses earn new ones", async () => {
  const load = await player(20);
  for (const requests of [5, 5, 3, 1, 1]) expect((await load(RELOAD, HUNG)).urls).toHaveLength(requests);
  for (let count = 0; count < 4; count++) await load(PART, { firstByteMs: 20 });
  expect((await load(RELOAD, HUNG)).urls).toHaveLength(2);
});

test.each([
  ["an overloaded cluster", PART],
  ["one frame per second", RELOAD],
])("with %s, repeats stop after two responses", async (_, url) => {
  const load = await player(20);
  for (let count = 0; count < 30; count++) {
    const { urls } = await load(url, { firstByteMs: 1_000 });
    if (count >= 2) expect(urls).toEqual([url]);
  }
});

test("a slow body is not repeated, but one that has stopped is", async () => {
  const load = await player(20);
  expect((await load(PART, { firstByteMs: 20, bodyMs: 900 })).urls).toEqual([PART]);
  expect(await load(PART, { firstByteMs: 20, bodyMs: 1e6 }, { firstByteMs: 20 })).toMatchObject({
    ms: 1_100,
    ok: true,
  });
});

test.each([
  [404, true],
  [401, false],
  [503, false],
])("after status %i, another edge is tried: %s", async (status, ok) => {
  const load = await player(20);
  expect(await load(PART, { firstByteMs: 20, status }, { firstByteMs: 20 })).toMatchObject({ ok });
});

test("behind a hashing balancer, the lane that works is kept for a while", async () => {
  const load = await player(20);
  for (const url of [RELOAD, PART]) await load(url, HUNG, HUNG, { firstByteMs: 20 });
  expect((await load(PART, { firstByteMs: 20 })).urls).toEqual([`${PART}?lane=2`]);
  vi.advanceTimersByTime(30_000);
  expect((await load(PART, { firstByteMs: 20 })).urls).toEqual([PART]);
});

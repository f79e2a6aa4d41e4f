import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type Link, whenGone } from "../rtc/src/link";

let rows: object[];
const transport = Object.assign(new EventTarget(), { state: "connected" });
const pc = {
  getStats: async () => new Map(rows.map((row) => ({ ...row, timestamp: performance.now() })).entries()),
  getTransceivers: () => [{ receiver: { transport } }],
} as unknown as Link;
const gone = vi.fn();
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const pair = (bytesReceived?: number) => ({ type: "candidate-pair", bytesReceived });
const media = { type: "inbound-rtp", packetsReceived: 9 };

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval", "performance"] });
  gone.mockClear();
});
afterEach(() => vi.useRealTimers());

test("an edge that goes is noticed within one and a half seconds, once", async () => {
  let bytes = 1_000;
  rows = [pair(bytes), media];
  const stop = whenGone(pc, gone);
  for (let look = 0; look < 20; look++) {
    bytes += 28;
    rows = [pair(bytes), media];
    await pass(1_000);
  }
  expect(gone).not.toHaveBeenCalled();
  await pass(1_500);
  expect(gone).toHaveBeenCalledOnce();
  await pass(10_000);
  expect(gone).toHaveBeenCalledOnce();
  stop();
});

test.each([
  ["before media is under way", [pair(900), { type: "inbound-rtp", packetsReceived: 0 }]],
  ["where the browser counts nothing", [pair(), media]],
])("nothing is noticed %s", async (_, all) => {
  rows = all;
  const stop = whenGone(pc, gone);
  await pass(10_000);
  expect(gone).not.toHaveBeenCalled();
  stop();
});

test("a publisher hears its edge report, and nothing after it was stopped", async () => {
  rows = [pair(5), { type: "remote-inbound-rtp" }];
  const first = whenGone(pc, gone);
  const second = whenGone(pc, gone);
  await pass(1_000);
  first();
  await pass(5_000);
  expect(gone).toHaveBeenCalledOnce();
  second();
});

test("an edge that ends the connection is noticed at once", async () => {
  rows = [pair(5), media];
  whenGone(pc, gone);
  transport.state = "closed";
  transport.dispatchEvent(new Event("statechange"));
  expect(gone).toHaveBeenCalledOnce();
  await pass(10_000);
  expect(gone).toHaveBeenCalledOnce();
});

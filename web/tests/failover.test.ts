import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Failover } from "../rtc/src/failover";
import { requestTimes } from "../rtc/src/race";
import type { Watching } from "../rtc/src/whep";

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
beforeEach(() => {
  vi.spyOn(Math, "random").mockReturnValue(0.5);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
});
afterEach(() => vi.useRealTimers());

/** Each request gets the next of `responses`, a status and a delay. The others hang, as does the silent session's own DELETE. */
function viewer(silenceTimeoutMs: number, ...responses: ([number, number] | undefined)[]) {
  const requests: RequestInit[] = [];
  vi.spyOn(globalThis, "fetch").mockImplementation(
    (_, init = {}) =>
      new Promise((resolve, reject) => {
        if (!init.method) return;
        const [status, delay] = responses[requests.push(init) - 1] ?? [];
        if (status) setTimeout(() => resolve(new Response(null, { status })), delay);
        init.signal?.addEventListener("abort", reject);
      }),
  );
  const media = { getTracks: () => [] };
  const pc = { getStats: async () => [{ type: "inbound-rtp", kind: "video", framesDecoded: 1 }] };
  const stop = () => new Promise(() => undefined);
  const session = { url: "https://edge.test/a", silenceTimeoutMs, media, pc, stop } as unknown as Watching;
  const open = vi.fn((options) => options.post("/whep", { method: "POST" }).then(() => session));
  const adopt = vi.fn(() => failover.stop());
  const failover: Failover = new Failover(session, { srcObject: media } as unknown as HTMLVideoElement, open, adopt);
  return { failover, requests, open, adopt, session };
}

test("requests slow down with the round trip, and the last follows the balancer's ejection", () => {
  expect(requestTimes(180, 20)).toEqual([0, 65, 195, 571]);
  expect(requestTimes(300, 150)).toEqual([0, 225, 675]);
  expect(requestTimes(600, 20)).toEqual([0, 170]);
  expect(requestTimes(2_000, 20)).toEqual([0]);
});

test("a hung offer and a hung DELETE are repeated, for one new session", async () => {
  const { failover, requests, open, adopt } = viewer(170, undefined, [201, 20], [200, 20]);
  failover.silent(180);
  await pass(100);
  expect([open.mock.calls.length, adopt.mock.calls.length]).toEqual([1, 1]);
  await pass(3_000);
  expect(requests.map(({ method }) => method)).toEqual(["POST", "POST", "DELETE"]);
  expect(requests[0]?.signal?.aborted).toBe(true);
});

test.each([
  ["a dead edge's 502", [502, 5], [201, 20]],
  ["a repeat that finds the single-use token spent", [201, 300], [401, 5]],
] as const)("%s does not lose the race", async (_, first, second) => {
  const { failover, requests, adopt } = viewer(170, [...first], [...second]);
  failover.silent(180);
  await pass(1_000);
  expect(adopt).toHaveBeenCalledOnce();
  expect(requests.filter(({ method }) => method === "POST")).toHaveLength(2);
});

test.each([429, 503])("a refusal with %i is not repeated", async (status) => {
  const { failover, requests } = viewer(170, [status, 5]);
  failover.silent(180);
  await pass(5_000);
  expect([requests.length, failover.silent(5_180)]).toEqual([1, false]);
});

test("a single server gets one request, after a long timeout", async () => {
  const { failover, requests } = viewer(0);
  expect([failover.silent(599), failover.silent(600)]).toEqual([false, true]);
  await pass(1_900);
  expect(requests).toHaveLength(1);
});

test("a false alarm opens no session, and raises the timeout for a minute", async () => {
  const { failover, requests, adopt } = viewer(170, [201, 30]);
  failover.silent(240);
  failover.alive(1);
  await pass(59_000);
  expect([failover.silent(420), requests.length, adopt.mock.calls.length]).toEqual([false, 1, 0]);
  await pass(1_000);
  failover.rttMs = 150;
  expect([failover.silent(240), failover.silent(300)]).toEqual([false, true]);
});

test("while the encoder pauses, two lost keepalives are no alarm", () => {
  const { failover } = viewer(170);
  for (const packets of [9, 9]) failover.alive(packets);
  expect([failover.silent(360), failover.silent(480)]).toEqual([false, true]);
});

test("a replacement that has reached its edge may take seconds for its first frame", async () => {
  const { failover, adopt, session } = viewer(170, [201, 20]);
  const { getStats } = session.pc;
  Object.assign(session.pc, { iceConnectionState: "connected", getStats: async () => [] });
  failover.silent(180);
  await pass(3_000);
  expect(failover.silent(3_180)).toBe(true);
  session.pc.getStats = getStats;
  await pass(50);
  expect(adopt).toHaveBeenCalledOnce();
});

test.each([
  ["checking", 2_100],
  ["connected", 7_100],
])("a replacement that stays %s without a frame is given up", async (iceConnectionState, afterMs) => {
  const { failover, session } = viewer(170, [201, 20]);
  Object.assign(session.pc, { iceConnectionState, getStats: async () => [] });
  session.stop = async () => void Object.assign(session.pc, { iceConnectionState: "closed" });
  failover.silent(180);
  await pass(afterMs);
  expect(failover.silent(180 + afterMs)).toBe(false);
});

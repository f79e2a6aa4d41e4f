import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { keep, type PublisherState } from "../rtc/src/keeper";
import { Problem } from "../rtc/src/problem";

class Fake {
  /** Bytes that have come from its edge. */
  heard = 0;
  url = edgeUrl;
  pc = Object.assign(new EventTarget(), {
    connectionState: "new" as RTCPeerConnectionState,
    getTransceivers: () => [],
    getStats: async () =>
      new Map<string, object>([
        ["pair", { type: "candidate-pair", bytesReceived: this.heard }],
        ["report", { type: "remote-inbound-rtp" }],
      ]) as unknown as RTCStatsReport,
  });
  stop = vi.fn(async () => undefined);
  become(state: RTCPeerConnectionState): void {
    this.pc.connectionState = state;
    this.pc.dispatchEvent(new Event("connectionstatechange"));
  }
}

let edgeUrl: string | undefined;
let opened: Fake[];
let told: PublisherState[];
let refuse: Problem | undefined;
let replaced: (Fake | undefined)[];
const publish = async (lost?: Fake): Promise<Fake> => {
  replaced.push(lost);
  if (refuse) throw refuse;
  const fake = new Fake();
  opened.push(fake);
  return fake;
};
const states = () => told.map(({ state }) => state);
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

beforeEach(() => {
  vi.useFakeTimers();
  opened = [];
  told = [];
  replaced = [];
  refuse = edgeUrl = undefined;
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const live = async () => {
  const keeper = keep(publish, (now) => told.push(now));
  await pass(0);
  opened[0]?.become("connected");
  return keeper;
};

test("a lost node is left and the stream published again", async () => {
  const keeper = await live();
  expect(states()).toEqual(["starting", "live"]);
  opened[0]?.become("disconnected");
  await pass(1_499);
  expect(opened).toHaveLength(1);
  await pass(2);
  expect(replaced).toEqual([undefined, opened[0]]);
  expect(opened[0]?.stop).toHaveBeenCalledOnce();
  opened[1]?.become("connected");
  expect(states()).toEqual(["starting", "live", "reconnecting", "live"]);
  keeper.stop();
  expect(opened[1]?.stop).toHaveBeenCalledOnce();
});

test("an edge that dies is left at once, and its session ended only when another has its place", async () => {
  const keeper = await live();
  (opened[0] as Fake).heard = 1_000;
  await pass(400);
  refuse = new Problem(502, "http-502", "no edge");
  await pass(1_400);
  expect(replaced).toEqual([undefined, opened[0]]);
  expect(opened[0]?.stop).not.toHaveBeenCalled();
  refuse = undefined;
  await pass(600);
  expect(opened).toHaveLength(2);
  expect(replaced).toEqual([undefined, opened[0], opened[0]]);
  expect(opened[0]?.stop).toHaveBeenCalledOnce();
  keeper.stop();
});

test("a connection that comes back by itself is kept", async () => {
  await live();
  opened[0]?.become("disconnected");
  await pass(1_000);
  opened[0]?.become("connected");
  await pass(10_000);
  expect(opened).toHaveLength(1);
  expect(opened[0]?.stop).not.toHaveBeenCalled();
});

test("what never came up is not tried again", async () => {
  keep(publish, (now) => told.push(now));
  await pass(0);
  opened[0]?.become("failed");
  await pass(60_000);
  expect(opened).toHaveLength(1);
  expect(states()).toEqual(["starting", "failed"]);
});

test("a session that never connects fails within 10 s and is deleted", async () => {
  keep(publish, (now) => told.push(now));
  await pass(7_000);
  expect(told.at(-1)).toMatchObject({ state: "failed", problem: { code: "media-lost" } });
  expect(opened[0]?.stop).toHaveBeenCalledOnce();
});

test("a stream that somebody else has by now is left to them in the end", async () => {
  await live();
  refuse = new Problem(409, "stream-busy", "busy");
  opened[0]?.become("failed");
  await pass(120_000);
  expect(states().at(-1)).toBe("failed");
  expect(opened).toHaveLength(1);
});

test("a refusal that will not change ends it at once", async () => {
  await live();
  refuse = new Problem(403, "forbidden", "no");
  opened[0]?.become("failed");
  await pass(0);
  expect(states()).toEqual(["starting", "live", "reconnecting", "failed"]);
});

test("publishing resumes within a second of the network's return, without deleting the lost session first", async () => {
  await live();
  refuse = new Problem(0, "network", "offline");
  opened[0]?.become("failed");
  await pass(17_000);
  expect(opened[0]?.stop).not.toHaveBeenCalled();
  refuse = undefined;
  await pass(1_000);
  expect(opened).toHaveLength(2);
  expect(replaced.at(-1)).toBe(opened[0]);
});

test("a publisher leaves a draining edge without reconnecting, and stays there while it is refused", async () => {
  vi.spyOn(Math, "random").mockReturnValue(0.5);
  const headers = { "X-Keystone-Draining": "1" };
  vi.spyOn(globalThis, "fetch").mockImplementation(async () => new Response(null, { status: 204, headers }));
  edgeUrl = "https://edge.test/rtc/v1/sessions/a";
  await live();
  const [first] = opened;

  refuse = new Problem(503, "edge-leaving", "draining");
  await pass(10_000);
  expect(replaced).toEqual([undefined, first]);
  expect(first?.stop).not.toHaveBeenCalled();

  refuse = edgeUrl = undefined;
  await pass(10_000);
  first?.become("closed");
  opened[1]?.become("connected");
  await pass(30_000);
  expect(replaced).toEqual([undefined, first, first]);
  expect(first?.stop).toHaveBeenCalledOnce();
  expect(states()).toEqual(["starting", "live", "live"]);
});

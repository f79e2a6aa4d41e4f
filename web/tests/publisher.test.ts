import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { Problem } from "../rtc/src/problem";
import type { Claim } from "../rtc/src/whip";
import type { Broadcast } from "../src/api/schema";
import { Publisher } from "../src/pages/live/publisher";

type Row = { session: string; reason?: Broadcast["reason"] | undefined };

/** The server: its list of broadcasts, newest first, and what it refuses. */
const server = vi.hoisted(() => ({
  broadcasts: [] as unknown[],
  /** A new session continues the latest broadcast, as within the reconnect window. */
  continues: false,
  /** Thrown by the list, each once. */
  away: [] as unknown[],
  /** Thrown by the next offers, each once. */
  refusals: [] as unknown[],
  /** Called between a check and the offer that follows it. */
  between: undefined as (() => void) | undefined,
  published: [] as { become(state: string): void }[],
  /** The sessions that offers named to have their place. */
  replaced: [] as (string | undefined)[],
}));

vi.mock("../src/api/keystone", () => ({
  call: async () => {
    if (server.away.length > 0) throw server.away.shift();
    return { items: [...server.broadcasts] };
  },
  tokenFor: async () => "token",
  client: { subscribe: () => () => undefined, who: { phase: "in" } },
}));
vi.mock("../rtc/src/stats", () => ({ follow: () => () => undefined }));
const track = () =>
  Object.assign(new EventTarget(), { kind: "video", enabled: true, getSettings: () => ({}), stop: vi.fn() });
let camera: ReturnType<typeof track>;
vi.mock("../src/pages/live/devices", async (original) => ({
  ...(await original<object>()),
  capture: async () => {
    camera = track();
    return { getTracks: () => [camera], getVideoTracks: () => [camera], getAudioTracks: () => [] };
  },
}));
vi.mock("../rtc/src/whip", async (original) => ({
  ...(await original<object>()),
  send: async (...asked: unknown[]) => {
    if (server.refusals.length > 0) throw server.refusals.shift();
    server.between?.();
    const session = `own-${server.published.length + 1}`;
    if (server.continues) Object.assign(server.broadcasts[0] as Row, { session });
    else server.broadcasts.unshift({ session });
    const claim = asked[4] as Claim;
    server.replaced.push(claim.replaces);
    await claim.allow?.(session);
    const pc = Object.assign(new EventTarget(), {
      connectionState: "new",
      getStats: async () => new Map(),
      getTransceivers: () => [],
    });
    const become = (state: string) => {
      pc.connectionState = state;
      pc.dispatchEvent(new Event("connectionstatechange"));
    };
    server.published.push({ become });
    return { pc, url: `/rtc/v1/sessions/${session}`, replace: async () => undefined, stop: async () => undefined };
  },
}));

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const HOUR = 3_600_000;
/** Longer than all tries of a page that may go on. */
const ALL_TRIES = 300_000;

let publisher: Publisher;
beforeEach(async () => {
  vi.useFakeTimers();
  Object.assign(server, { broadcasts: [], away: [], refusals: [], between: undefined, published: [], replaced: [] });
  server.continues = false;
  publisher = new Publisher("cam");
  await publisher.open({});
  publisher.start(false);
  await pass(0);
  server.published[0]?.become("connected");
  expect(publisher.shown.phase).toBe("live");
});
afterEach(() => {
  publisher.close();
  vi.useRealTimers();
});

const busy = () => new Problem(409, "stream-busy", "busy", 2);
const network = () => new Problem(0, "network", "away");
const lose = () => server.published[0]?.become("failed");

/** Every way in which a page that was live comes to publish again. */
const WAYS: [string, () => void | Promise<void>][] = [
  ["a lost connection", lose],
  ["a connection that hangs", () => server.published[0]?.become("disconnected")],
  [
    "a stream that was busy at first",
    () => {
      server.refusals = [busy(), busy()];
      lose();
    },
  ],
  [
    "an edge that restarts",
    () => {
      server.refusals = [new Problem(502, "http-502", "no edge"), network()];
      lose();
    },
  ],
  [
    "control-api away for a while",
    () => {
      server.away = [network(), new Problem(503, "dependency-unavailable", "away"), network()];
      lose();
    },
  ],
  [
    "a phone that was locked for a minute",
    async () => {
      vi.setSystemTime(Date.now() + 60_000);
      lose();
    },
  ],
];

const ended = (reason: Row["reason"], session = "own-1"): Row => ({ session, reason });
const STAYS_OFF: [string, Row[]][] = [
  ["taken over, and the other one live", [{ session: "other" }, ended("taken_over")]],
  ["taken over, and the other one stopped since", [ended("client_left", "other"), ended("taken_over")]],
  ["taken over by one that is not live yet", [ended("taken_over")]],
  ["lost, and somebody else live and gone since", [ended("client_left", "other"), ended("node_lost")]],
  ["kicked", [ended("kicked")]],
  ["revoked", [ended("revoked")]],
];

describe.each(WAYS)("after %s", (_, happens) => {
  test.each(STAYS_OFF)("a broadcast that was %s does not begin again", async (_, broadcasts) => {
    server.broadcasts = [...broadcasts];
    await happens();
    await pass(ALL_TRIES);
    expect(server.published).toHaveLength(1);
    expect(server.broadcasts).toEqual(broadcasts);
    expect(publisher.shown).toMatchObject({ phase: "off", media: undefined, problem: { code: "ended-on-purpose" } });
    expect(camera.stop).toHaveBeenCalled();
  });

  test.each(["client_left", "node_lost", "stream_moved", "reconciled", undefined] as const)(
    "one that ended by itself (%s) does",
    async (reason) => {
      server.broadcasts = [{ session: "own-1", reason }, ended("kicked", "of-yesterday")];
      await happens();
      for (let ms = 0; ms < ALL_TRIES && server.published.length < 2; ms += 1_000) await pass(1_000);
      server.published[1]?.become("connected");
      await pass(ALL_TRIES);
      expect(server.published).toHaveLength(2);
      expect(server.replaced).toEqual([undefined, "/rtc/v1/sessions/own-1"]);
      expect(publisher.shown.phase).toBe("live");
      expect(camera.stop).not.toHaveBeenCalled();
    },
  );
});

test("somebody who comes and goes between the check and the offer is seen before anything is sent", async () => {
  server.between = () => server.broadcasts.unshift(ended("client_left", "other"));
  lose();
  await pass(ALL_TRIES);
  expect(server.published).toHaveLength(1);
  expect(publisher.shown).toMatchObject({ phase: "off", problem: { code: "ended-on-purpose" } });
});

test("a deleted stream is not begun again", async () => {
  server.away = [new Problem(404, "stream-not-found", "no such stream")];
  lose();
  await pass(ALL_TRIES);
  expect(server.published).toHaveLength(1);
  expect(publisher.shown).toMatchObject({ phase: "off", media: undefined });
});

test("while nobody can tell, nothing is sent, and after the last try the camera is off", async () => {
  server.away = Array.from({ length: 100 }, network);
  lose();
  await pass(ALL_TRIES);
  expect(server.published).toHaveLength(1);
  expect(publisher.shown).toMatchObject({ phase: "off", media: undefined });
  expect(camera.stop).toHaveBeenCalled();
});

test("a device that slept for long does not wake up live", async () => {
  server.broadcasts = [ended("client_left")];
  vi.setSystemTime(Date.now() + HOUR);
  // What the browser notices some seconds after it woke up.
  await pass(10_000);
  lose();
  await pass(ALL_TRIES);
  expect(server.published).toHaveLength(1);
  expect(publisher.shown).toMatchObject({ phase: "off", media: undefined, problem: { code: "slept" } });
});

test("one click turns the camera on and goes live again", async () => {
  server.broadcasts = [ended("taken_over")];
  lose();
  await pass(ALL_TRIES);
  expect(publisher.shown.dropped).toBe(true);
  await publisher.restart();
  await pass(0);
  server.published[1]?.become("connected");
  expect(publisher.shown).toMatchObject({ phase: "live", problem: undefined, dropped: false });
});

test("a broadcast that the new session continues is recognised by its ID", async () => {
  const earlier = { id: "b0", ...ended("kicked", "of-yesterday") };
  server.broadcasts = [{ id: "b1", session: "own-1" }, earlier];
  server.continues = true;
  for (const count of [2, 3]) {
    server.published.at(-1)?.become("failed");
    await pass(0);
    server.published.at(-1)?.become("connected");
    expect(publisher.shown.phase).toBe("live");
    expect(server.broadcasts).toEqual([{ id: "b1", session: `own-${count}` }, earlier]);
  }
});

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Player } from "../rtc/src/player";
import { playHls } from "../src/play/hls";

type Listener = (event: string, data: object) => void;

/** The part of hls.js that the player uses. Tests emit its events. */
class Library {
  static Events = new Proxy({}, { get: (_, name) => name });
  static isSupported = () => true;
  static DefaultConfig = { streamController: class {} };
  listeners: [string, Listener][] = [];
  config = {};
  levels = [];
  latestLevelDetails = {};
  on = (event: string, listener: Listener) => this.listeners.push([event, listener]);
  once = this.on;
  loadSource = () => sessions.push(this);
  attachMedia = vi.fn();
  startLoad = vi.fn();
  destroy = () => this.listeners.splice(0);
}
vi.mock("hls.js/light", () => ({ default: Library }));
vi.mock("../src/play/mpegts", () => ({ keyframeOffset: () => 0 }));

let sessions: Library[];
let states: string[];
let stalls: boolean[];
let video: HTMLVideoElement;
let player: Player;
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

function emit(event: string, data: object): void {
  for (const [name, listener] of sessions.at(-1)?.listeners ?? []) if (name === event) listener(event, data);
}
function playlist(edge: number, more = {}): void {
  const fragments = [{ url: "/0.ts", start: 0, duration: 2 }];
  const details = { live: true, advanced: true, targetduration: 2, edge, fragments, ...more };
  (sessions.at(-1) as Library).latestLevelDetails = details;
  emit("LEVEL_UPDATED", { details });
}
async function dropout(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    playlist(10, { advanced: false });
    await pass(1_000);
  }
}

/** Starts with all 10 s of the playlist played. */
beforeEach(async () => {
  vi.useFakeTimers();
  vi.stubGlobal("fetch", async () => ({
    ok: true,
    headers: new Headers(),
    arrayBuffer: async () => new ArrayBuffer(0),
  }));
  sessions = [];
  states = [];
  stalls = [];
  const played = { length: 1, start: () => 0, end: () => video.currentTime };
  video = Object.assign(new EventTarget(), {
    currentTime: 10,
    readyState: 4,
    HAVE_FUTURE_DATA: 3,
    played,
    buffered: { length: 0 },
    querySelector: () => null,
  }) as unknown as HTMLVideoElement;
  player = playHls(
    video,
    "/live/cam1.m3u8",
    vi.fn(),
    ({ state }) => states.push(state),
    vi.fn(),
    false,
    (stalled) => stalls.push(stalled),
    () => ({ pinned: undefined, offered: [] }),
  );
  await vi.dynamicImportSettled();
  await pass(0);
  playlist(10);
  await pass(0);
});
afterEach(() => {
  player.stop();
  vi.useRealTimers();
});

test("the session survives a dropout", async () => {
  await dropout(25);
  video.currentTime += 0.2;
  await pass(200);
  expect(stalls).toEqual([true, false]);
  expect(sessions).toHaveLength(1);
});

test("the session survives a dropout that the playlist fills with gaps", async () => {
  for (let second = 0; second < 25; second++) {
    playlist(11 + second, { startSN: 0, endSN: second, fragments: [{ gap: true }] });
    await pass(1_000);
  }
  await vi.dynamicImportSettled();
  expect(sessions).toHaveLength(1);
});

test("an edge that stops responding during a dropout is replaced", async () => {
  await dropout(5);
  await pass(14_000);
  await vi.dynamicImportSettled();
  expect(sessions).toHaveLength(2);
});

async function restarts(): Promise<boolean> {
  await pass(1_100);
  await vi.dynamicImportSettled();
  return sessions.length > 1;
}

test.each([
  [101, false],
  [99, false],
  [5_000, true],
  [0, true],
])("the media sequence goes from 100 to %d: restart %s", async (next, expected) => {
  for (const startSN of [100, next]) playlist(10, { startSN, endSN: startSN + 5 });
  expect(await restarts()).toBe(expected);
});

test.each([
  [{ audiovideo: { codec: "mp4a.40.5,avc1.640028" } }, false],
  [{ audiovideo: { codec: "mp4a.40.2,hvc1.1.6.L93" } }, true],
  [{ video: { codec: "avc1.42c01e" } }, true],
])("the tracks change to %j: restart %s", async (next, expected) => {
  for (const tracks of [{ audiovideo: { codec: "mp4a.40.2,avc1.42c01e" } }, next]) emit("BUFFER_CODECS", tracks);
  expect(await restarts()).toBe(expected);
});

test("a pause is not a stall", async () => {
  Object.assign(video, { paused: true });
  await pass(5_000);
  expect(stalls).toEqual([]);
});

test("a complete playlist is not played twice", async () => {
  playlist(10, { live: false });
  await pass(3_500);
  await vi.dynamicImportSettled();
  playlist(10, { live: false });
  await pass(0);
  expect(states.slice(-2)).toEqual(["connecting", "waiting"]);
});

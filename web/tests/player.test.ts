import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type Player, type PlayerState, play } from "../rtc/src/player";
import { Problem } from "../rtc/src/problem";
import type { Watching } from "../rtc/src/whep";

/** As much of a session as the player sees; `bring` lets a frame come in. */
class Session extends EventTarget {
  connectionState = "new";
  iceConnectionState = "checking";
  signalingState = "stable";
  frames = 0;
  audioPackets = 0;
  undecodable = 0;
  /** Bytes from its edge; 0 as in a browser that does not count them. */
  heard = 0;
  /** Seconds that its picture stood still. */
  frozen = 0;
  media = { getAudioTracks: () => ["audio"], getTracks: () => [] } as unknown as MediaStream;
  stop = vi.fn(async () => undefined);
  getTransceivers = () => [];
  async getStats(): Promise<Map<string, object>> {
    return new Map<string, object>([
      [
        "v",
        {
          type: "inbound-rtp",
          kind: "video",
          framesDecoded: this.frames,
          packetsReceived: this.frames + this.undecodable,
          totalFreezesDuration: this.frozen,
        },
      ],
      ["a", { type: "inbound-rtp", kind: "audio", packetsReceived: this.audioPackets }],
      ["p", { type: "candidate-pair", bytesReceived: this.heard, timestamp: performance.now() }],
    ]);
  }
  become(state: string): void {
    this.connectionState = this.iceConnectionState = state;
    this.dispatchEvent(new Event("connectionstatechange"));
  }
}

let sessions: Session[];
let asked: unknown[][];
let refuse: Problem | undefined;
vi.mock("../rtc/src/whep", () => ({
  watch: async (...given: unknown[]): Promise<Watching> => {
    asked.push(given.slice(0, 2));
    if (refuse) throw refuse;
    const pc = new Session();
    sessions.push(pc);
    return { pc: pc as unknown as RTCPeerConnection, media: pc.media, postMs: 0, stop: pc.stop };
  },
}));

let told: PlayerState["state"][];
let stalls: boolean[];
let player: Player;
let video: HTMLVideoElement;
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const last = () => sessions.at(-1) as Session;
const flow = async (seconds: number) => {
  for (let second = 0; second < seconds; second++) {
    last().frames += 30;
    for (let quarter = 0; quarter < 4; quarter++) {
      if (last().heard > 0) last().heard += 9_000;
      await pass(250);
    }
  }
};
beforeEach(async () => {
  vi.spyOn(Math, "random").mockReturnValue(0);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "performance"] });
  sessions = [];
  asked = [];
  refuse = undefined;
  told = [];
  stalls = [];
  video = {} as HTMLVideoElement;
  player = play(video, "https://edge.test/rtc/v1/whep/cam1", {
    onState: ({ state }) => told.push(state),
    onStall: (stalled) => stalls.push(stalled),
  });
  await vi.dynamicImportSettled();
  await pass(0);
});
afterEach(() => {
  player.stop();
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test("a session over which nothing ever comes is blocked, and that is the end of it", async () => {
  expect(told).toEqual(["connecting", "playing"]);
  await pass(7_500);
  expect(told.at(-1)).toBe("blocked");
  await pass(60_000);
  expect(sessions).toHaveLength(1);
});

test("a refused path is blocked as soon as the browser says so", async () => {
  last().become("failed");
  expect(told.at(-1)).toBe("blocked");
});

test("a publisher who is connected but silent is waited for, and blocks nothing", async () => {
  for (let round = 1; round <= 5; round++) {
    expect(sessions).toHaveLength(round);
    last().become("connected");
    // Given up after 3 s of silence, and begun anew after a growing pause.
    await pass(4_000 + 2_000 * round);
  }
  expect(told).not.toContain("blocked");
});

test("viewers of a publisher who was lost ask less and less often, though each session has the last picture", async () => {
  last().become("connected");
  await flow(5);
  for (let second = 0; second < 60; second++) {
    if (last().connectionState === "new") {
      last().become("connected");
      last().frames = 1;
    }
    await pass(1_000);
  }
  expect(sessions.length).toBeLessThan(9);
  // The publisher is back while the next session is waited for.
  while (told.at(-1) !== "connecting") await pass(1_000);
  const before = sessions.length;
  player.wake();
  await pass(0);
  expect(sessions).toHaveLength(before + 1);
  last().become("connected");
  await flow(5);
  expect(told.at(-1)).toBe("playing");
});

test("once it has played, a node that goes is no block: it starts again by itself", async () => {
  last().become("connected");
  await flow(5);
  // Nothing comes any more; the next two sessions are answered by a node that goes at once.
  await pass(5_000);
  expect(sessions).toHaveLength(2);
  last().become("failed");
  await pass(3_000);
  expect(sessions).toHaveLength(3);
  last().become("connected");
  await flow(3);
  expect(told).not.toContain("blocked");
  expect(told.at(-1)).toBe("playing");
});

/** Plays, and then hears nothing until a second session has been opened. */
async function fallSilent(): Promise<[Session, Session]> {
  last().become("connected");
  last().heard = 1;
  await flow(2);
  // The last bytes were seen 200 ms ago, and the first poll after the timeout is at 480 ms.
  await pass(279);
  expect(sessions).toHaveLength(1);
  await pass(1);
  expect(sessions).toHaveLength(2);
  return sessions as [Session, Session];
}

test("a dead edge is replaced as soon as another has media, without reloading the element", async () => {
  const [silent, second] = await fallSilent();
  second.become("connected");
  await flow(10);
  expect(silent.stop).toHaveBeenCalledOnce();
  expect(sessions).toHaveLength(2);
  expect(video.srcObject).toBe(silent.media);
  expect(told).toEqual(["connecting", "playing"]);
});

test("a hiccup is no reason to leave an edge", async () => {
  const [silent, second] = await fallSilent();
  silent.heard += 56;
  await pass(100);
  second.frames = 1;
  await pass(100);
  expect(second.stop).toHaveBeenCalledOnce();
  expect(silent.stop).not.toHaveBeenCalled();
});

test("the player starts over if the second session has no media either", async () => {
  const [silent] = await fallSilent();
  await pass(2_100);
  expect(silent.stop).toHaveBeenCalledOnce();
  expect(told.slice(-2)).toEqual(["connecting", "playing"]);
  expect(sessions).toHaveLength(3);
});

test("a session is kept through an outage of the viewer's network, and resumes with it", async () => {
  last().become("connected");
  last().heard = 1;
  await flow(2);
  refuse = new Problem(0, "network", "offline");
  await pass(14_000);
  expect(stalls).toEqual([true]);
  refuse = undefined;
  await flow(5);
  expect(sessions).toHaveLength(1);
  expect(last().stop).not.toHaveBeenCalled();
  expect([told, stalls]).toEqual([
    ["connecting", "playing"],
    [true, false],
  ]);
});

test("a silent session is replaced as soon as a server responds", async () => {
  last().become("connected");
  last().heard = 1;
  await flow(2);
  refuse = new Problem(0, "network", "offline");
  await pass(5_000);
  refuse = undefined;
  await pass(1_500);
  await flow(1);
  expect(sessions).toHaveLength(2);
  expect(sessions[0]?.stop).toHaveBeenCalledOnce();
});

test.each([
  ["checking", "blocked"],
  ["connected", "playing"],
])("with a short blockedTimeoutMs, ICE that is %s leads to %s", async (ice, expected) => {
  player.stop();
  player = play(video, "/whep", { blockedTimeoutMs: 1_500, onState: ({ state }) => told.push(state) });
  await pass(0);
  last().iceConnectionState = ice;
  await pass(1_500);
  expect(told.at(-1)).toBe(expected);
});

test("not live is waited for, a refusal is final", async () => {
  last().become("connected");
  await flow(2);
  refuse = new Problem(409, "stream-not-live", "x", 2);
  await pass(6_000);
  expect(told.at(-1)).toBe("waiting");
  refuse = new Problem(401, "token-missing", "x");
  await pass(3_000);
  expect(told.at(-1)).toBe("refused");
});

test("the element shows the stream until the player is stopped, or the page closed", async () => {
  expect(video.srcObject).toBe(last().media);
  last().become("connected");
  dispatchEvent(new Event("pagehide"));
  expect(video.srcObject).toBeNull();
  expect(last().stop).toHaveBeenCalledOnce();
  await pass(60_000);
  expect(sessions).toHaveLength(1);
});

test("a token is asked for before every session", async () => {
  player.stop();
  const token = vi.fn(async () => `token-${token.mock.calls.length}`);
  player = play(video, "https://edge.test/rtc/v1/whep/cam1", { token });
  await pass(0);
  last().become("connected");
  await flow(1);
  last().become("failed");
  await pass(1_000);
  expect(asked.slice(1)).toEqual([
    ["https://edge.test/rtc/v1/whep/cam1", "token-1"],
    ["https://edge.test/rtc/v1/whep/cam1", "token-2"],
  ]);
});

test("who leaves says how long the picture stood still", async () => {
  last().become("connected");
  last().frozen = 1.2;
  await flow(2);
  player.stop();
  expect(last().stop).toHaveBeenCalledWith(1200);
});

test.each([false, true])("audio plays alone until the first video frame (paused: %s)", async (paused) => {
  vi.stubGlobal("MediaStream", Set);
  Object.assign(video, { paused, play: vi.fn(async () => undefined) });
  last().become("connected");
  last().audioPackets = 50;
  await pass(2_000);
  expect(video.srcObject).toEqual(new Set(["audio"]));
  await flow(2);
  expect(video.srcObject).toBe(last().media);
  expect(video.play).toHaveBeenCalledTimes(paused ? 0 : 2);
});

/** The edge sends RTCP and no media. */
async function silence(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 300) {
    (sessions[0] as Session).heard += 56;
    await pass(300);
  }
}
async function dropout(ms: number): Promise<void> {
  last().become("connected");
  last().heard = 1;
  await flow(5);
  await silence(ms);
}

test("the session and the last frame survive a dropout, and playback resumes at once", async () => {
  await dropout(20_000);
  expect(told).toEqual(["connecting", "playing", "waiting"]);
  expect(video.srcObject).toBe(last().media);
  last().frames++;
  last().heard += 1_000;
  await pass(200);
  expect(told.at(-1)).toBe("playing");
  await flow(5);
  expect(stalls).toEqual([true, false]);
  expect(sessions).toHaveLength(1);
});

test("a short dropout is a stall without a change of state", async () => {
  await dropout(900);
  await flow(1);
  expect(stalls).toEqual([true, false]);
  expect(told).toEqual(["connecting", "playing"]);
});

test("an edge that dies during a dropout is replaced", async () => {
  await dropout(6_000);
  await pass(600);
  expect(sessions).toHaveLength(2);
  await flow(1);
  expect(stalls).toEqual([true, false]);
});

test("a session that stays silent although the stream is live again is replaced", async () => {
  await dropout(6_000);
  player.wake();
  await silence(6_000);
  expect(sessions).toHaveLength(1);
  await silence(3_000);
  expect(sessions).toHaveLength(2);
});

test("a session that the edge never closes is not kept for ever", async () => {
  await dropout(37_000);
  expect(sessions).toHaveLength(2);
});

test("packets that cannot be decoded are not a dropout", async () => {
  await dropout(0);
  for (let step = 0; step < 15; step++) {
    last().undecodable++;
    await silence(300);
  }
  expect(stalls).toEqual([]);
  expect(sessions).toHaveLength(2);
});

test("a page that returns from the back-forward cache plays again, unless the player was stopped", async () => {
  const show = (persisted: boolean) => dispatchEvent(Object.assign(new Event("pageshow"), { persisted }));
  show(false);
  dispatchEvent(new Event("pagehide"));
  await pass(60_000);
  expect(sessions).toHaveLength(1);
  expect(last().stop).toHaveBeenCalled();
  show(true);
  await pass(0);
  expect(sessions).toHaveLength(2);
  expect(video.srcObject).toBe(last().media);
  player.stop();
  expect(last().stop).toHaveBeenCalled();
  show(true);
  await pass(0);
  expect(sessions).toHaveLength(2);
});

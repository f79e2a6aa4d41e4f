import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type Publisher, publish } from "../rtc/src/publisher";
import type { Claim } from "../rtc/src/whip";

/** As much of a session as the publisher sees. */
class Session {
  url = `https://edge.test/s/${sessions.length + 1}`;
  pc = Object.assign(new EventTarget(), {
    connectionState: "new",
    getTransceivers: () => [],
    getStats: async () => new Map(),
  });
  replace = vi.fn(async () => undefined);
  stop = vi.fn(async () => undefined);
  become(state: string): void {
    this.pc.connectionState = state;
    this.pc.dispatchEvent(new Event("connectionstatechange"));
  }
}

let sessions: Session[];
let asked: { media: unknown; token: unknown; claim: Claim }[];
vi.mock("../rtc/src/whip", () => ({
  videoEncodings: () => [],
  send: async (_url: string, media: unknown, _encodings: unknown, token: unknown, claim: Claim) => {
    asked.push({ media, token, claim });
    const session = new Session();
    sessions.push(session);
    return session;
  },
}));

const URL = "https://edge.test/rtc/v1/whip/cam1";
const camera = "camera" as unknown as MediaStream;
const screen = "screen" as unknown as MediaStream;
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const states: string[] = [];
const onState = ({ state }: { state: string }) => void states.push(state);
let publisher: Publisher;
beforeEach(() => {
  vi.useFakeTimers();
  sessions = [];
  asked = [];
  states.length = 0;
});
afterEach(() => {
  publisher.stop();
  vi.useRealTimers();
});

test("after a loss it takes its own place again, with a new token and what is sent by then, and nobody else's", async () => {
  const token = vi.fn(async () => `token-${token.mock.calls.length}`);
  publisher = publish(camera, URL, { token, takeover: true, onState });
  await pass(0);
  sessions[0]?.become("connected");
  await publisher.replace(screen);
  expect(sessions[0]?.replace).toHaveBeenLastCalledWith(screen);
  sessions[0]?.become("failed");
  await pass(0);
  sessions[1]?.become("connected");
  expect(asked).toEqual([
    { media: camera, token: "token-1", claim: { takeover: true, replaces: undefined } },
    { media: screen, token: "token-2", claim: { takeover: false, replaces: "https://edge.test/s/1" } },
  ]);
  expect(states).toEqual(["starting", "live", "reconnecting", "live"]);
});

test("what the token function throws keeps it off air", async () => {
  const ended = new Error("ended by the host");
  const token = vi
    .fn(async () => "token")
    .mockResolvedValueOnce("token")
    .mockRejectedValueOnce(ended);
  publisher = publish(camera, URL, { token, onState });
  await pass(0);
  sessions[0]?.become("connected");
  sessions[0]?.become("failed");
  await pass(300_000);
  expect(states).toEqual(["starting", "live", "reconnecting", "failed"]);
  expect(sessions).toHaveLength(1);
});

test("the session ends with the page", async () => {
  publisher = publish(camera, URL, { token: "token" });
  await pass(0);
  dispatchEvent(new Event("pagehide"));
  expect(sessions[0]?.stop).toHaveBeenCalledOnce();
});

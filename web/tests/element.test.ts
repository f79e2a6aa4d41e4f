import { afterEach, expect, test, vi } from "vitest";
import { eventsBetween, IDLE, type Snapshot } from "../src/element/events";
import { sourceOf } from "../src/element/source";
import { Tokens } from "../src/element/tokens";

const jwt = (exp: number) => `e30.${btoa(JSON.stringify({ exp })).replaceAll("=", "")}.signature`;
const SERVER = "https://live.example.com";

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test.each([
  ["a/b", "", SERVER, "stream"],
  ["cam1", "latest", SERVER, "recording"],
  ["cam1", "", "", "server"],
  ["cam1", "", "live.example.com", "server"],
  ["cam1", "", `${SERVER}/api`, "server"],
  ["cam1", "", "https://a b", "server"],
])("stream %j, recording %j and server %j name the mistake", (stream, recording, server, attribute) => {
  expect(sourceOf(stream, recording, server)).toEqual({
    code: "invalid-attribute",
    message: expect.stringMatching(`^${attribute} must`),
  });
});

test("a server may end with a slash", () => {
  expect(sourceOf("cam1", "", `${SERVER}/`)).toEqual({ id: "cam1", server: SERVER });
});

test("the callback is called once per token, and again before that expires or after a refusal", async () => {
  vi.useFakeTimers({ now: 0 });
  const callback = vi.fn(async () => jwt(Date.now() / 1000 + 600));
  const tokens = new Tokens(callback);
  expect(await Promise.all([tokens.get(), tokens.get()])).toEqual([jwt(600), jwt(600)]);
  vi.setSystemTime(539_000);
  expect(await tokens.get()).toBe(jwt(600));
  vi.setSystemTime(540_000);
  expect(await tokens.get()).toBe(jwt(1140));
  tokens.discard();
  await tokens.get();
  expect(callback).toHaveBeenCalledTimes(3);
});

test("a callback that fails or hangs is reported, and called again", async () => {
  vi.useFakeTimers();
  const reportError = vi.fn();
  vi.stubGlobal("reportError", reportError);
  const callback = vi
    .fn()
    .mockRejectedValueOnce(new Error("offline"))
    .mockReturnValueOnce(new Promise(() => {}))
    .mockReturnValue("token");
  const tokens = new Tokens(callback);
  await expect(tokens.get()).rejects.toMatchObject({ status: 0 });
  await Promise.all([expect(tokens.get()).rejects.toMatchObject({ status: 0 }), vi.advanceTimersByTimeAsync(10_000)]);
  expect(await tokens.forPolling()).toBeUndefined();
  expect(reportError).toHaveBeenCalledTimes(2);
  expect(await tokens.get()).toBe("token");
  expect(await tokens.forPolling()).toBe("token");
});

test.each([["<html>"], [{ token: "a" }], ["a".repeat(8_193)]])(
  "a result that is no token is an error (%#)",
  async (value) => {
    await expect(new Tokens(() => value as string).get()).rejects.toMatchObject({ code: "invalid-token" });
  },
);

test("a reconnect waits and plays, without a pause", () => {
  const changes: Partial<Snapshot>[] = [
    { state: "loading", paused: false },
    { state: "playing" },
    { state: "reconnecting" },
    { state: "playing" },
    { buffering: true },
    { state: "ended", ended: true },
  ];
  let now: Snapshot = { ...IDLE, muted: false, volume: 1 };
  const events = changes.flatMap((change) => {
    const before = now;
    now = { ...now, ...change };
    return eventsBetween(before, now).filter((type) => type !== "statechange");
  });
  expect(events).toEqual(["play", "waiting", "playing", "waiting", "playing", "waiting", "ended"]);
});

import { act, cleanup, render } from "@testing-library/preact";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Problem } from "../rtc/src/problem";
import { FrameMessages } from "../src/play/frame-messages";
import { behind, givenToken } from "../src/play/given";
import { renewalDelay } from "../src/play/remote";
import type { Playing } from "../src/play/use-player";

const jwt = (exp: unknown) => `e30.${btoa(JSON.stringify({ exp })).replaceAll("=", "")}.signature`;
const REFUSED = { state: { state: "refused", problem: new Problem(401, "token-expired", "") }, flowing: false };
const CONNECTING = { state: { state: "connecting" }, flowing: false };

let posted: { type: string }[];
let video: HTMLVideoElement;
let again: () => void;

function Frame(change: object) {
  const playing = { state: { state: "playing" }, flowing: true, way: "webrtc", seeking: {}, ...change } as Playing;
  const rest = { muted: true, setMuted: vi.fn(), start: vi.fn(), refresh: vi.fn(), again };
  return <FrameMessages video={{ current: video }} playing={playing} {...rest} />;
}
const send = (data: unknown, source: unknown = parent) =>
  act(() => void dispatchEvent(Object.assign(new Event("message"), { data, source })));
const ofType = (type: string) => posted.filter((message) => message.type === `keystone:${type}`);

beforeEach(() => {
  posted = [];
  again = vi.fn();
  video = document.body.appendChild(document.createElement("video"));
  vi.stubGlobal("parent", { postMessage: (message: { type: string }) => posted.push(message) });
});
afterEach(() => {
  cleanup();
  video.remove();
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test("only the parent's commands are accepted", async () => {
  render(<Frame />);
  await send({ type: "keystone:pause" }, {});
  for (const noise of [null, "pause", { type: 1 }, { type: "pause" }]) await send(noise);
  expect(posted).toMatchObject([{ type: "keystone:ready" }, { state: "playing" }]);
  await send({ type: "keystone:pause" });
  expect(posted.at(-1)).toMatchObject({ type: "keystone:state", state: "paused" });
});

test.each([
  [["https://parent.example:8443", "https://top.example"], "https://parent.example:8443"],
  [["null", "https://top.example"], "*"],
  [["file://"], "*"],
  [undefined, "*"],
])("with the ancestors %j, messages are addressed to %s", (ancestorOrigins, targetOrigin) => {
  const postMessage = vi.fn();
  vi.stubGlobal("parent", { postMessage });
  vi.stubGlobal("location", Object.assign(new URL(location.href), { ancestorOrigins }));
  render(<Frame />);
  expect(postMessage.mock.calls.map(([, origin]) => origin)).toEqual([targetOrigin, targetOrigin]);
});

test.each([
  ["volume", 2, "invalid-value"],
  ["volume", Number.NaN, "invalid-value"],
  ["muted", "yes", "invalid-value"],
  ["seek", -1, "invalid-value"],
  ["seek", 5, "not-seekable"],
  ["token", "", "invalid-value"],
  ["token", "a\r\nb", "invalid-value"],
  ["constructor", undefined, "unknown-command"],
])("%s with %j is rejected", async (command, value, error) => {
  render(<Frame />);
  await send({ type: `keystone:${command}`, value });
  expect(ofType("rejected")).toEqual([{ type: "keystone:rejected", command, error }]);
});

test("a token is renewed before it expires, without a new session, and is never exposed", async () => {
  vi.useFakeTimers({ now: 0 });
  render(<Frame />);
  await send({ type: "keystone:token", value: jwt(600) });
  await vi.advanceTimersByTimeAsync(539_000);
  expect(ofType("token-needed")).toEqual([]);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(ofType("token-needed")).toMatchObject([{ reason: "expiring" }]);
  await send({ type: "keystone:token", value: jwt(1200) });
  await send({ type: "keystone:get-state" });
  expect(await givenToken("cam1")).toBe(jwt(1200));
  expect(again).not.toHaveBeenCalled();
  expect(JSON.stringify([posted, behind(), location.href])).not.toContain("signature");
});

test("a page whose tokens are all refused is asked three times", async () => {
  const { rerender } = render(<Frame {...CONNECTING} />);
  for (let round = 0; round < 5; round++) {
    rerender(<Frame {...REFUSED} />);
    await send({ type: "keystone:token", value: "bad" });
    rerender(<Frame {...CONNECTING} />);
  }
  expect(again).toHaveBeenCalledTimes(5);
  expect(ofType("token-needed")).toHaveLength(3);
});

test.each([
  [jwt(10), 5_000],
  [jwt(1), 2_000],
  [jwt(2_592_000), 2 ** 31 - 1],
  [jwt(-1), undefined],
  [jwt("soon"), undefined],
  ["opaque", undefined],
])("%s is renewed after %j ms", (token, delay) => {
  expect(renewalDelay(token, 0)).toBe(delay);
});

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { isReady, replaceTracks, whenDraining } from "../rtc/src/handover";

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

beforeEach(() => {
  vi.spyOn(Math, "random").mockReturnValue(0.5);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test("a session moves only while its edge is draining, and failures do not end the checks", async () => {
  const draining = () => new Response(null, { status: 204, headers: { "X-Keystone-Draining": "1" } });
  const fetch = vi
    .spyOn(globalThis, "fetch")
    .mockResolvedValueOnce(new Response(null, { status: 204 }))
    .mockRejectedValueOnce(new TypeError("offline"))
    .mockImplementation(async () => draining());
  const move = vi.fn().mockRejectedValue(new Error("edge-full"));
  const stop = whenDraining("https://edge.test/rtc/v1/sessions/a", move);
  await pass(20_000);
  expect(move).not.toHaveBeenCalled();
  await pass(20_000);
  expect(move).toHaveBeenCalledTimes(2);
  stop();
  await pass(60_000);
  expect(fetch).toHaveBeenCalledTimes(4);
  expect(fetch.mock.lastCall?.[0]).toBe("https://edge.test/rtc/v1/sessions/a?check=drain");
});

test.each([
  { framesDecoded: 5, needsVideo: true, ready: true },
  { framesDecoded: 0, needsVideo: false, ready: true },
  { framesDecoded: 0, needsVideo: true, ready: false },
])("with audio and $framesDecoded frames, needing video $needsVideo, ready is $ready", async (given) => {
  const rows = [
    { type: "inbound-rtp", kind: "audio", packetsReceived: 9 },
    { type: "inbound-rtp", kind: "video", framesDecoded: given.framesDecoded },
  ];
  const result = vi.fn();
  void isReady({ getStats: async () => rows } as unknown as RTCPeerConnection, given.needsVideo).then(result);
  await pass(900);
  expect(result).not.toHaveBeenCalled();
  await pass(7_000);
  expect(result).toHaveBeenCalledWith(given.ready);
});

test("a stream that shows only audio gets no video from the next session", () => {
  const stream = (...names: string[]) => {
    const tracks = new Set(names.map((name) => ({ name, kind: name.slice(0, 5) })));
    const addTrack = tracks.add.bind(tracks);
    const removeTrack = tracks.delete.bind(tracks);
    return { getTracks: () => [...tracks], addTrack, removeTrack } as unknown as MediaStream;
  };
  const shown = stream("audio1");
  replaceTracks(shown, stream("video2", "audio2"));
  expect(shown.getTracks()).toEqual([{ name: "audio2", kind: "audio" }]);
});

test("a session without media is checked later", async () => {
  vi.spyOn(Math, "random").mockReturnValue(0);
  const fetch = vi.spyOn(globalThis, "fetch").mockResolvedValue(new Response(null, { status: 204 }));
  const stop = whenDraining("https://example.com/session", vi.fn(), () => true);
  await pass(9_999);
  expect(fetch).not.toHaveBeenCalled();
  await pass(1);
  expect(fetch).toHaveBeenCalledOnce();
  stop();
});

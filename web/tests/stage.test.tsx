import { act, cleanup, fireEvent, render, renderHook, screen, waitFor } from "@testing-library/preact";
import { useRef } from "preact/hooks";
import { afterEach, beforeAll, beforeEach, expect, test, vi } from "vitest";
import type { PlayerState, PlayOptions } from "../rtc/src/player";
import { Problem } from "../rtc/src/problem";
import type { EndReason, LiveMedia } from "../src/api/schema";
import { loadWebrtc } from "../src/play/session";
import { Stage } from "../src/play/stage";
import type { StreamStatus } from "../src/play/status";
import { type Choice, usePlayer, type Way } from "../src/play/use-player";

let sessions: ({ way: Way; stopped: boolean; url?: string } & PlayOptions)[];
const wake = vi.fn();
function session(way: Way, options: PlayOptions & { url?: string }) {
  const opened = { way, stopped: false, ...options };
  sessions.push(opened);
  return { stop: () => Object.assign(opened, { stopped: true }), wake };
}
vi.mock("../rtc/src/player", () => ({
  play: (_: unknown, url: string, options: PlayOptions) => session("webrtc", { ...options, url }),
}));
vi.mock("../src/play/hls", () => ({
  playHls: (
    ...[, url, , onState, onRates, , onStall]: [unknown, string, unknown, () => void, () => void, boolean, () => void]
  ) => session("hls", { url, onState, onRates, onStall }),
}));

const refresh = vi.fn();

function Player({ stream, choice = "auto" }: { stream?: StreamStatus; choice?: Choice }) {
  const video = useRef<HTMLVideoElement>(null);
  const playing = usePlayer(video, {
    id: "cam1",
    choice,
    ready: true,
    turn: 0,
    token: vi.fn(),
    stream,
    refresh,
  });
  return <Stage video={video} playing={playing} choice={choice} onChoose={vi.fn()} again={vi.fn()} />;
}

const CLEAN = { video: true, audio: true, webrtc: true, unplayable_video: false, unplayable_audio: false };
const live = (media?: Partial<LiveMedia>): StreamStatus => ({
  live: { epoch: 1, protocol: "rtmp", since: "", viewers: 0, media: media && { ...CLEAN, ...media } },
});
const ended = (reason: EndReason): StreamStatus => ({ ended: { at: "", reason } });
const NOT_LIVE: PlayerState = { state: "waiting", problem: new Problem(409, "stream-not-live", "") };
const NO_H264: PlayerState = { state: "refused", problem: new Problem(422, "sdp-unsupported", "section 1") };

const decodes = (mimeType: string) =>
  vi.stubGlobal("RTCRtpReceiver", { getCapabilities: () => ({ codecs: [{ mimeType }] }) });
const uses = (...ways: Way[]) =>
  waitFor(() => expect(sessions.filter(({ stopped }) => !stopped).map(({ way }) => way)).toEqual(ways));
const become = (state: PlayerState) => act(() => sessions.at(-1)?.onState?.(state));
async function receive(frames: number): Promise<void> {
  await become({ state: "playing" });
  const rates = { at: 0, frames, audioPackets: 50, bytes: 1, lost: 0, width: 0, height: 0, kbps: 1, fps: frames };
  await act(() => sessions.at(-1)?.onRates?.(rates));
}

beforeAll(loadWebrtc);
beforeEach(() => {
  sessions = [];
  vi.stubGlobal("RTCPeerConnection", class {});
  decodes("video/H264");
});
afterEach(() => {
  cleanup();
  vi.useRealTimers();
});

test.each([
  ["video/H264", true, "webrtc"],
  ["video/H264", false, "hls"],
  ["video/VP8", true, "hls"],
] as const)("a browser with %s and a stream with webrtc=%s use %s from the start", async (codec, webrtc, way) => {
  decodes(codec);
  render(<Player stream={live({ webrtc })} />);
  await uses(way);
  expect(sessions).toHaveLength(1);
});

test.each([
  [true, false, "auto", "cam1.m3u8?segments=short&video=original"],
  [true, true, "auto", "whep/cam1"],
  [false, false, "auto", "whep/cam1"],
  [false, false, "hls", "video=h264"],
] as const)("HEVC: decodable=%s, real_time=%s and %s open only %s", async (decodable, real_time, choice, url) => {
  vi.stubGlobal("MediaSource", { isTypeSupported: (type: string) => decodable && type.includes("hvc1.1.6.L120") });
  render(<Player choice={choice} stream={{ ...live({ original_codec: "hvc1.1.6.L120" }), real_time }} />);
  await waitFor(() => expect(sessions.map((each) => each.url)).toEqual([expect.stringContaining(url)]));
});

test("a browser that claims HEVC but shows no frame gets the copy", async () => {
  vi.useFakeTimers({ shouldAdvanceTime: true });
  vi.stubGlobal("MediaSource", { isTypeSupported: () => true });
  render(<Player choice="hls" stream={live({ original_codec: "hvc1.1.6.L120" })} />);
  await uses("hls");
  await act(() => void vi.advanceTimersByTime(8_000));
  await waitFor(() => expect(sessions.at(-1)?.url).toContain("video=h264"));
});

test("the chosen language follows its track to another index and protocol", async () => {
  const speaking = (...tags: string[]) => live({ audio_tracks: tags.map((language, index) => ({ index, language })) });
  const { rerender } = render(<Player stream={speaking("en", "de")} />);
  fireEvent.click(await screen.findByRole("button", { name: "Settings" }));
  expect(screen.getAllByRole("option").map(({ textContent }) => textContent)).toEqual(["English", "Deutsch"]);
  fireEvent.input(screen.getByLabelText("Audio language"), { target: { value: "de" } });
  expect(sessions.at(-1)).toMatchObject({ way: "webrtc", audio: 1 });
  rerender(<Player choice="hls" stream={speaking("en", "fr", "de-CH")} />);
  await waitFor(() => expect(sessions.at(-1)?.url).toContain("audio=2"));
  rerender(<Player choice="hls" stream={live({})} />);
  await waitFor(() => expect(sessions.at(-1)?.url).toContain("audio=0"));
});

const needsCopy = (audience: number, since = "first", epoch = 1): StreamStatus => ({
  live: { epoch, protocol: "rtmp", since, viewers: 0, audience, media: { ...CLEAN, webrtc_from_viewers: 111 } },
});

test("video that needs a copy plays by HLS until the audience is large, and then stays on WebRTC", async () => {
  const { rerender } = render(<Player stream={needsCopy(110)} />);
  await uses("hls");
  rerender(<Player stream={needsCopy(111)} />);
  await uses("webrtc");
  rerender(<Player stream={needsCopy(1)} />);
  await uses("webrtc");
  rerender(<Player stream={needsCopy(1, "next")} />);
  await uses("hls");
  expect(sessions).toHaveLength(3);
});

test("a failover to an encoder that needs a copy keeps the WebRTC session", async () => {
  const { rerender } = render(<Player stream={live({})} />);
  await receive(7);
  rerender(<Player stream={needsCopy(1, "", 2)} />);
  expect(sessions).toMatchObject([{ way: "webrtc", stopped: false }]);
});

test("an owner's request for real time gives one viewer WebRTC", async () => {
  render(<Player stream={{ ...needsCopy(1), real_time: true }} />);
  await uses("webrtc");
});

test.each([
  [0, "webrtc"],
  [7, "hls"],
] as const)("a small audience whose HLS has shown %i frames after 8 s uses %s", async (frames, way) => {
  vi.useFakeTimers({ shouldAdvanceTime: true });
  render(<Player stream={needsCopy(1)} />);
  await uses("hls");
  await (frames ? receive(frames) : become({ state: "playing" }));
  await act(() => void vi.advanceTimersByTime(8_000));
  await uses(way);
});

test("a browser without HLS gets the copy", async () => {
  render(<Player stream={needsCopy(1)} />);
  await uses("hls");
  await become({ state: "refused", problem: new Problem(415, "no-hls", "") });
  await uses("webrtc");
});

test("a browser without H.264 plays an audio-only stream by WebRTC", () => {
  decodes("video/VP8");
  render(<Player stream={live({ video: false })} />);
  expect(sessions).toMatchObject([{ way: "webrtc", audioOnly: true }]);
});

test("a waiting viewer is switched to HLS without seeing damaged video", async () => {
  const { rerender } = render(<Player stream={{}} />);
  await become(NOT_LIVE);
  screen.getByText("The stream hasn't started yet");
  rerender(<Player stream={live()} />);
  await receive(7);
  expect(document.querySelector(".curtain .spinner")).not.toBeNull();
  rerender(<Player stream={live({ webrtc: false })} />);
  await uses("hls");
  await become(NOT_LIVE);
  screen.getByText("Loading…");
});

test("the quality menu pins a WebRTC rendition for as long as it exists", async () => {
  const renditions: LiveMedia["renditions"] = [
    { name: "source", width: 1280, height: 720 },
    { name: "240p", width: 426, height: 240 },
  ];
  const { rerender } = render(<Player stream={live({ renditions })} />);
  await receive(7);
  fireEvent.click(await screen.findByRole("button", { name: "Settings" }));
  const menu = screen.getByRole("combobox", { name: /Quality/ });
  expect([...menu.children].map(({ textContent }) => textContent)).toEqual(["Auto", "Original, 720p", "240p"]);
  fireEvent.input(menu, { target: { value: "240p" } });
  await waitFor(() => expect(sessions.at(-1)?.url).toMatch(/cam1\?player_id=[^&]+&rendition=240p$/));
  expect(menu.isConnected).toBe(true);
  rerender(<Player stream={live({})} />);
  await waitFor(() => expect(sessions.at(-1)?.url).toMatch(/cam1\?player_id=[^&]+$/));
  await uses("webrtc");
  expect(screen.queryByRole("combobox")).toBeNull();
});

test("WebRTC falls back to HLS when its converted copy is lost", async () => {
  const { rerender } = render(<Player stream={live({})} />);
  await receive(7);
  rerender(<Player stream={live({ webrtc: false })} />);
  await uses("hls");
});

test("playback starts while control-api is unreachable", async () => {
  render(<Player />);
  await uses("webrtc");
});

test("a rejected offer falls back to HLS", async () => {
  render(<Player stream={live({})} />);
  await become(NO_H264);
  await uses("hls");
  expect(screen.queryByRole("alert")).toBeNull();
});

test("a viewer who chose WebRTC is offered HLS instead of a protocol error", async () => {
  render(<Player stream={live({})} choice="webrtc" />);
  await become(NO_H264);
  screen.getByRole("button", { name: "Switch to smooth playback" });
  expect(screen.queryByText(/section 1/i)).toBeNull();
});

test.each([
  [{}, 0, "Waiting for video…"],
  [{ video: false }, 0, "Audio only"],
  [{ video: false, unplayable_video: true }, 0, "Audio only: the video can't be played"],
  [{ audio: false, unplayable_audio: true }, 30, "The audio can't be played"],
  [{}, 30, undefined],
])("%j with %d frames shows %j", async (media, frames, text) => {
  render(<Player stream={live(media)} />);
  await receive(frames);
  expect(screen.queryByRole("status")?.textContent).toBe(text);
});

test("an unplayable stream says so, and plays once the encoder is fixed", async () => {
  const { rerender } = render(<Player stream={live({ video: false, audio: false })} />);
  screen.getByText("This stream can't be played");
  await uses();
  rerender(<Player stream={live({})} />);
  await uses("webrtc");
});

test.each([
  ["client_left", "The stream has ended"],
  ["kicked", "The stream has ended"],
  ["connection_lost", "The stream has ended"],
  ["node_lost", "Reconnecting…"],
] as const)("after %s the buffer plays out, then the player shows %j", async (reason, text) => {
  const { rerender } = render(<Player stream={live({ webrtc: false })} />);
  await uses("hls");
  await receive(30);
  rerender(<Player stream={ended(reason)} />);
  expect(screen.queryByRole("status")).toBeNull();
  await become({ state: "connecting" });
  screen.getByText(text);
});

test.each([true, false])("a stream with audio=%s prompts to unmute accordingly", async (audio) => {
  render(<Player stream={live({ audio })} />);
  await uses("webrtc");
  await receive(30);
  expect(document.querySelector("button.centre")?.textContent?.trim()).toBe(audio ? "Unmute" : undefined);
});

const RECONNECTING: StreamStatus = { reconnecting: { since: "", until: "" } };
const NOTICE = /^Stream interrupted/;
const stall = (stalled: boolean) => act(() => sessions.at(-1)?.onStall?.(stalled));
const pass = (ms: number) => act(() => void vi.advanceTimersByTime(ms));

/** Plays until the media stops. Returns a function that changes the stream's status. */
async function stalledPlayer(way: Way): Promise<(stream: StreamStatus) => void> {
  const { rerender } = render(<Player stream={live({ webrtc: way === "webrtc" })} />);
  await uses(way);
  await receive(30);
  vi.useFakeTimers();
  refresh.mockClear();
  await stall(true);
  return (stream) => rerender(<Player stream={stream} />);
}

test.each(["webrtc", "hls"] as const)(
  "a dropout shows a notice over the last frame, and keeps the %s session",
  async (way) => {
    const report = await stalledPlayer(way);
    report(RECONNECTING);
    if (way === "webrtc") await become({ ...NOT_LIVE, interrupted: true } as PlayerState);
    await pass(19_000);
    screen.getByText(NOTICE);
    expect(document.querySelector(".curtain")).toBeNull();
    await stall(false);
    expect(screen.queryByRole("status")).toBeNull();
    report(live());
    expect(sessions).toMatchObject([{ way, stopped: false }]);
  },
);

test.each([
  ["webrtc", "hls"],
  ["hls", "webrtc"],
] as const)("another encoder switches the viewer from %s to %s", async (before, after) => {
  const report = await stalledPlayer(before);
  report(RECONNECTING);
  vi.useRealTimers();
  report(live({ webrtc: after === "webrtc" }));
  await uses(after);
});

test("a clean stop is shown at once although the session stays open, and a restart plays in it", async () => {
  const report = await stalledPlayer("webrtc");
  expect(refresh).toHaveBeenCalledOnce();
  report(ended("client_left"));
  screen.getByText("The stream has ended");
  await pass(19_000);
  expect(refresh).toHaveBeenCalledOnce();
  await stall(false);
  expect(screen.queryByRole("status")).toBeNull();
  expect(refresh).toHaveBeenCalledTimes(2);
});

test("polling during a stall is bounded", async () => {
  await stalledPlayer("webrtc");
  await pass(600_000);
  expect(refresh).toHaveBeenCalledTimes(20);
});

test.each(["connection_lost", "reconciled"] as const)(
  "a viewer who arrives during a dropout sees the notice, then the end (%s)",
  async (reason) => {
    const { rerender } = render(<Player stream={RECONNECTING} />);
    await become(NOT_LIVE);
    screen.getByText(NOTICE);
    rerender(<Player stream={ended(reason)} />);
    screen.getByText("The stream has ended");
  },
);

test.each([
  ["kicked", 1],
  ["connection_lost", 1],
  ["client_left", 20_000],
] as const)(
  "after %s the session is closed within %d ms, and the player waits for the next broadcast",
  async (reason, ms) => {
    (await stalledPlayer("webrtc"))(ended(reason));
    await pass(ms);
    expect(sessions).toMatchObject([{ stopped: true }, { stopped: false }]);
    screen.getByText("The stream has ended");
  },
);

/** A live stream that plays, with a way to change the element as the browser does. */
async function playingElement() {
  render(<Player stream={live({})} />);
  await receive(7);
  await screen.findByRole("button", { name: "Pause" });
  const video = document.querySelector("video") as HTMLVideoElement;
  const set = (values: object) => {
    for (const [name, value] of Object.entries(values))
      Object.defineProperty(video, name, { value, configurable: true });
  };
  set({ readyState: 4, paused: false, play: async () => set({ paused: false }), pause: () => set({ paused: true }) });
  const fire = (event: string, values = {}) =>
    act(() => {
      set(values);
      video.dispatchEvent(new Event(event));
    });
  return { video, fire };
}
const showsPaused = () => screen.queryByRole("button", { name: "Pause" }) === null;

test("the player follows a pause and a resume by the system", async () => {
  const { fire } = await playingElement();
  await fire("pause", { paused: true });
  expect(showsPaused()).toBe(true);
  await fire("play", { paused: false });
  expect(showsPaused()).toBe(false);
});

test.each([{ ended: true }, { error: {} }, { readyState: 0 }])("a source with %j is no pause", async (cause) => {
  const { fire } = await playingElement();
  await fire("pause", { paused: true, ...cause });
  expect(showsPaused()).toBe(false);
});

test.each([
  ["pause", "webkitendfullscreen"],
  ["webkitendfullscreen", "pause"],
])("an iPhone plays on after %s and %s", async (...events) => {
  const { video, fire } = await playingElement();
  for (const event of events) await fire(event, event === "pause" ? { paused: true } : {});
  expect([video.paused, showsPaused()]).toEqual([false, false]);
});

test("a pause in an iPhone's full screen outlasts it", async () => {
  const { video, fire } = await playingElement();
  await fire("pause", { paused: true });
  vi.spyOn(performance, "now").mockReturnValue(performance.now() + 5_000);
  await fire("webkitendfullscreen");
  expect([video.paused, showsPaused()]).toEqual([true, true]);
});

test("the player takes the video's shape, and keeps it between sessions", async () => {
  const { video, fire } = await playingElement();
  for (const [videoWidth, videoHeight] of [
    [720, 1280],
    [2, 2],
    [0, 0],
  ]) {
    await fire("resize", { videoWidth, videoHeight });
    expect(video.parentElement?.style.getPropertyValue("--shape")).toBe("0.5625");
  }
});

test.each([{}, ended("client_left")])("an on-demand stream with the status %j is shown as starting", async (status) => {
  const { rerender } = render(<Player stream={{ ...status, on_demand: true }} />);
  await uses("webrtc");
  screen.getByText("Starting the stream…");
  await become(NOT_LIVE);
  screen.getByText(/taking longer than usual/);
  rerender(<Player stream={{ ...live({}), on_demand: true }} />);
  await receive(7);
  expect(document.querySelector(".curtain")).toBeNull();
  expect(sessions).toHaveLength(1);
});

test("a waiting player tries at once when the stream gets an on-demand source", async () => {
  const { rerender } = render(<Player stream={{}} />);
  await become(NOT_LIVE);
  wake.mockClear();
  rerender(<Player stream={{ on_demand: true }} />);
  expect(wake).toHaveBeenCalledOnce();
});

test("a slate plays uncovered while the encoder reconnects", async () => {
  const { rerender } = render(<Player stream={live({})} />);
  await receive(7);
  await act(() => sessions[0]?.onStall?.(true));
  rerender(<Player stream={{ reconnecting: { since: "", until: "" } }} />);
  await act(() => sessions[0]?.onStall?.(false));
  await receive(14);
  expect(document.querySelector(".curtain, .banner")).toBeNull();
  expect(sessions).toMatchObject([{ stopped: false }]);
});

test("the notice about a blocking network ends when playback is refused", async () => {
  const wanted = {
    id: "cam1",
    choice: "auto",
    ready: true,
    turn: 0,
    token: vi.fn(),
    stream: live({}),
    refresh,
  } as const;
  const video = { current: document.createElement("video") };
  const { result } = renderHook(() => usePlayer(video, wanted));
  await become({ state: "blocked" });
  await uses("hls");
  expect(result.current.blocked).toBe(true);
  await become({ state: "refused", problem: new Problem(403, "link-invalid", "") });
  expect(result.current.blocked).toBe(false);
});

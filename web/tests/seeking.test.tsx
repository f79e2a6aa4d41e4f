import { act, cleanup, fireEvent, render, screen, waitFor } from "@testing-library/preact";
import { useRef, useState } from "preact/hooks";
import { afterEach, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { Clip } from "../src/pages/clip";
import { clockTime } from "../src/play/clock";
import { autoplay, isPaused, setPaused } from "../src/play/pause";
import { loadWebrtc } from "../src/play/session";
import { Stage } from "../src/play/stage";
import { thumbnailTime } from "../src/play/timeline";
import { timestamp } from "../src/play/urls";
import { type Choice, type Playing, usePlayer, type Wanted } from "../src/play/use-player";

vi.mock("../rtc/src/player", () => ({ play: () => ({ stop() {}, wake() {} }) }));
vi.mock("../src/play/hls", () => ({ playHls: () => ({ stop() {}, wake() {} }) }));
vi.mock("../src/play/recording", () => ({
  RecordingPlayer: class {
    stop() {}
    wake() {}
  },
}));
vi.mock("../rtc/src/encoded-frames", () => ({ frameReader: async () => (readsFrames ? vi.fn() : undefined) }));

let readsFrames: boolean;
let playing: Playing;
let now: number;
let requests: string[];
/** A recording, and its start and end in seconds. The server's clock is years from the viewer's. */
let spans: [string, number, number?][];
const START = Date.parse("2020-05-01T12:00:00Z") / 1000;
const at = (seconds: number) => timestamp(START + seconds);

function Player({ captions = false, ...wanted }: Partial<Wanted> & { captions?: boolean }) {
  const video = useRef<HTMLVideoElement>(null);
  const [choice, setChoice] = useState<Choice>(wanted.choice ?? "auto");
  const media = { video: true, audio: true, webrtc: true, unplayable_video: false, unplayable_audio: false, captions };
  const stream = { live: { epoch: 1, protocol: "rtmp", since: "", viewers: 0, media } } as const;
  const token = async () => "secret";
  playing = usePlayer(video, { id: "cam1", ready: true, turn: 0, token, stream, refresh() {}, ...wanted, choice });
  return <Stage video={video} playing={playing} choice={choice} onChoose={setChoice} again={vi.fn()} />;
}

const place = () => playing.seeking.replay?.position ?? playing.way;

/** Renders a player whose recording is 100 s long, and returns its seek bar. */
async function open(wanted: Partial<Wanted> = { running: "r1" }): Promise<HTMLElement> {
  render(<Player {...wanted} />);
  return screen.findByRole("slider", { name: "Seek" });
}

beforeAll(loadWebrtc);
beforeEach(() => {
  now = 0;
  readsFrames = false;
  localStorage.clear();
  vi.spyOn(performance, "now").mockImplementation(() => now);
  vi.stubGlobal("RTCPeerConnection", class {});
  vi.stubGlobal("RTCRtpReceiver", {});
  vi.spyOn(Date, "now").mockImplementation(() => 2e12 + now);
  requests = [];
  spans = [["r1", 0]];
  vi.stubGlobal("fetch", async (url: string) => {
    requests.push(new URL(url).pathname);
    const listed = spans.map(([recording, from, to]) => ({
      recording,
      from: at(from),
      to: at(to ?? 98),
      growing: to === undefined,
    }));
    return Response.json({ now: at(100 + now / 1000), spans: listed });
  });
});
afterEach(cleanup);

test.each([
  ["j", 90],
  ["j j ArrowRight", 85],
  ["ArrowLeft", 90],
  ["Home j", 0],
  ["l", "webrtc"],
  ["j l", "webrtc"],
  ["Home End", "webrtc"],
])("from live, the keys %j lead to %s", async (keys, expected) => {
  const bar = await open();
  for (const key of keys.split(" ")) fireEvent.keyDown(bar, { key });
  expect(place()).toBe(expected);
});

test("screen readers can leave live by one step, hear the position, and return", async () => {
  const bar = await open();
  expect(bar.getAttribute("aria-valuetext")).toBe("Live");
  fireEvent.input(bar, { target: { value: "99" } });
  expect(bar.getAttribute("aria-valuetext")).toBe(clockTime(START + 90));
  fireEvent.click(screen.getByRole("button", { name: "Back to live" }));
  expect(place()).toBe("webrtc");
});

test.each([
  [2, "webrtc"],
  [20, 100],
])("a pause of %d s resumes at %s", async (seconds, expected) => {
  const bar = await open();
  fireEvent.keyDown(bar, { key: "k" });
  now += seconds * 1000;
  fireEvent.keyDown(bar, { key: "k" });
  expect(place()).toBe(expected);
});

/** A playing element in a page that can be hidden, and what WebKit does to it. */
function interruptible() {
  const video = document.querySelector("video") as HTMLVideoElement;
  let paused = false;
  let hidden = false;
  const become = (next: boolean): void => {
    paused = next;
    video.dispatchEvent(new Event(next ? "pause" : "play"));
  };
  Object.defineProperties(video, { paused: { get: () => paused }, readyState: { value: 4 } });
  vi.spyOn(document, "hidden", "get").mockImplementation(() => hidden);
  vi.spyOn(video, "play").mockImplementation(async () => become(false));
  const setHidden = (next: boolean) =>
    act(() => {
      hidden = next;
      document.dispatchEvent(new Event("visibilitychange"));
    });
  return {
    video,
    pause: vi.spyOn(video, "pause").mockImplementation(() => become(true)),
    hide: () => setHidden(true),
    show: () => setHidden(false),
    interrupt: () => act(() => become(true)),
    resume: () => act(() => become(false)),
  };
}

test.each([[["show"]], [["show", "resume"]], [["resume", "show"]]] as const)(
  "a pause in a hidden page returns to live after %j",
  async (steps) => {
    await open();
    const page = interruptible();
    await page.hide();
    await page.interrupt();
    now += 20_000;
    for (const step of steps) await page[step]();
    expect(page.pause).not.toHaveBeenCalled();
    expect(page.video.paused).toBe(false);
    expect(isPaused(page.video)).toBe(false);
    expect(place()).toBe("webrtc");
  },
);

test("an interruption lasts until the page is shown, also if the event of its hiding comes after it", async () => {
  await open();
  const page = interruptible();
  await page.hide();
  await page.interrupt();
  await page.hide();
  expect(page.video.paused).toBe(true);
  await page.show();
  expect(page.video.paused).toBe(false);
});

test("a rewound viewer continues from the same position after a pause in a hidden page", async () => {
  fireEvent.keyDown(await open(), { key: "j" });
  const page = interruptible();
  await page.hide();
  await page.interrupt();
  now += 20_000;
  await page.show();
  expect(page.video.paused).toBe(false);
  expect(place()).toBe(90);
});

test("a pause by the system in a visible page is the viewer's, and outlasts hiding", async () => {
  const bar = await open();
  const page = interruptible();
  await page.interrupt();
  await page.hide();
  now += 20_000;
  await page.show();
  expect(page.pause).not.toHaveBeenCalled();
  expect(page.video.paused).toBe(true);
  fireEvent.keyDown(bar, { key: "k" });
  expect(place()).toBe(100);
});

test("a pause that the embedding page requests during an interruption outlasts it", async () => {
  await open();
  const page = interruptible();
  await page.hide();
  await page.interrupt();
  await act(() => setPaused(page.video, true));
  expect(page.pause).not.toHaveBeenCalled();
  await page.show();
  await page.resume();
  expect(page.video.paused).toBe(true);
  expect(isPaused(page.video)).toBe(true);
});

test("a viewer who stays live makes one request, also across a rollover", async () => {
  const { rerender } = render(<Player running="r1" />);
  const bar = await screen.findByRole("slider", { name: "Seek" });
  now += 3_600_000;
  rerender(<Player running="r2" />);
  await waitFor(() => expect(bar.getAttribute("max")).toBe("3700"));
  expect(requests).toEqual(["/api/v1/streams/cam1/timeline"]);
});

test("the bar reaches back across rollovers and dropouts, but not into another broadcast", async () => {
  spans = [
    ["old", -900, -800],
    ["r0", -300, -200],
    ["r0", -150, 0],
    ["r1", 0],
  ];
  const bar = await open();
  expect(document.querySelectorAll(".seek .gap")).toHaveLength(1);
  fireEvent.keyDown(bar, { key: "Home" });
  expect(playing.seeking.replay).toMatchObject({ byClock: true, origin: START, position: -300 });
});

test("a rewind crosses a gap", async () => {
  spans = [
    ["r1", 0, 40],
    ["r1", 85],
  ];
  const bar = await open();
  for (const key of "jj") fireEvent.keyDown(bar, { key });
  expect(place()).toBe(30);
});

test("far from live, the bar spans an hour, and skipping leaves it", async () => {
  spans = [
    ["old", -99_000, -80_000],
    ["r1", 0],
  ];
  const bar = await open({ running: "r1", start: { byClock: true, origin: START - 86_400, position: 0 } });
  await waitFor(() => expect(requests).toHaveLength(2));
  fireEvent.keyDown(bar, { key: "j" });
  expect([place(), bar.getAttribute("min"), bar.getAttribute("max")]).toEqual([-10, "-3600", "0"]);
});

test("a finished recording never goes live", async () => {
  fireEvent.keyDown(await open({ start: { id: "r0", position: 0, length: 100 } }), { key: "End" });
  expect(place()).toBe(100);
  expect(screen.queryByText("Live")).toBeNull();
});

test("a rewound viewer stays in the recording when it stops", async () => {
  const { rerender } = render(<Player running="r1" />);
  fireEvent.click(await screen.findByRole("button", { name: "Rewind" }));
  rerender(<Player stream={{ ended: { at: "", reason: "kicked" } }} />);
  expect(place()).toBe(90);
  expect(screen.queryByText("The stream has ended")).toBeNull();
});

test("a drag loads one thumbnail at a time, and seeks on release", async () => {
  const track = (await open()).parentElement as HTMLElement;
  Object.assign(track, { getBoundingClientRect: () => ({ left: 0, width: 100 }), setPointerCapture() {} });
  const point = (type: string, clientX: number) =>
    act(() => void track.dispatchEvent(new PointerEvent(type, { clientX })));
  await point("pointerdown", 21);
  await point("pointermove", 50);
  const image = track.querySelector("img") as HTMLImageElement;
  expect(image.src).toMatch(/cam1\/timeline\.jpg\?at=2020-05-01T12%3A00%3A20.000Z&token=secret$/);
  fireEvent.error(image);
  expect([image.src, place()]).toEqual([expect.stringContaining("%3A50.000Z"), "webrtc"]);
  await point("pointerup", 50);
  expect(place()).toBe(50);
});

test.each([1, 100, 86_400])("a recording of %d s has a bounded set of thumbnails, all within it", (length) => {
  const times = new Set(Array.from({ length: 1001 }, (_, index) => thumbnailTime((index * length) / 1000, length)));
  expect(times.size).toBeLessThanOrEqual(128);
  expect([...times].filter((time) => time < 0 || time >= length)).toEqual([]);
});

test("captions keep a viewer on WebRTC", async () => {
  readsFrames = true;
  render(<Player captions />);
  fireEvent.click(await screen.findByRole("button", { name: "Captions", pressed: false }));
  await act(() => vi.dynamicImportSettled());
  await screen.findByRole("button", { name: "Captions", pressed: true });
  expect(place()).toBe("webrtc");
});

test.each(["auto", "webrtc"] as const)("without encoded frames, captions move from %s to HLS", async (choice) => {
  render(<Player captions choice={choice} />);
  await waitFor(() => expect(playing.captions.needHls).toBe(true));
  fireEvent.click(await screen.findByRole("button", { name: "Captions", pressed: false }));
  expect(place()).toBe("hls");
  cleanup();
  const { rerender } = render(<Player captions />);
  await waitFor(() => expect(place()).toBe("hls"));
  rerender(<Player />);
  expect([place(), screen.queryByRole("button", { name: "Captions" })]).toEqual(["webrtc", null]);
});

test("a refused autoplay is retried muted, and then shown as a pause", async () => {
  const video = document.createElement("video");
  const muted: boolean[] = [];
  video.play = async () => {
    muted.push(video.muted);
    throw new DOMException("", "NotAllowedError");
  };
  autoplay(video);
  await waitFor(() => expect(isPaused(video)).toBe(true));
  expect(muted).toEqual([false, true]);
});

test.each([
  ["1:05", "?token=t&from=65&to=100"],
  ["7", "?token=t&from=7&to=100"],
  ["1:40", undefined],
  ["0:75", undefined],
  ["", undefined],
])("a clip from %j downloads %s", (value, query) => {
  render(<Clip mp4="/live/cam1/r1.mp4?token=t" length={100} playhead={() => 80} />);
  fireEvent.input(screen.getByLabelText("Start"), { target: { value } });
  expect(screen.queryByRole<HTMLAnchorElement>("link")?.search).toBe(query);
});

/** The studio with a phone's or a presenter's devices. Only those, the canvas and the WHIP client are replaced. */
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { PublishOptions } from "../rtc/src/publisher";
import { type Layout, sceneFor } from "../src/pages/live/layout";
import { Publisher } from "../src/pages/live/publisher";

const broadcast = vi.hoisted(() => ({ media: undefined as MediaStream | undefined, starts: 0, stops: 0 }));
vi.mock("../src/api/keystone", () => ({ client: { subscribe: () => () => undefined } }));
vi.mock("../rtc/src/publisher", () => ({
  publish: (media: MediaStream, _: string, { onState }: PublishOptions) => {
    broadcast.media = media;
    broadcast.starts++;
    onState?.({ state: "live" });
    return { stop: () => broadcast.stops++, replace: async (next: MediaStream) => (broadcast.media = next) };
  },
}));
vi.mock("../src/pages/live/compositor", () => ({
  preload: async () => undefined,
  Compositor: class {
    track = new Track("video", "canvas");
    show = vi.fn();
    close = () => this.track.stop();
  },
}));

const FACING: Record<string, string> = { front: "user", back: "environment" };

class Track extends EventTarget {
  readyState = "live";
  enabled = true;
  muted = false;
  constructor(
    readonly kind: string,
    readonly label: string,
  ) {
    super();
  }
  getSettings = () => (this.readyState === "live" ? { deviceId: this.label, facingMode: FACING[this.label] } : {});
  stop() {
    this.readyState = "ended";
  }
  /** Unlike `stop`, the system's doing fires an event. */
  end() {
    this.stop();
    this.dispatchEvent(new Event("ended"));
  }
  mute(muted: boolean) {
    this.muted = muted;
    this.dispatchEvent(new Event(muted ? "mute" : "unmute"));
  }
}

class Media {
  constructor(readonly tracks: Track[]) {}
  getTracks = () => this.tracks;
  getAudioTracks = () => this.tracks.filter(({ kind }) => kind === "audio");
  getVideoTracks = () => this.tracks.filter(({ kind }) => kind === "video");
}

type Constraints = { deviceId?: { exact: string }; facingMode?: { exact: string } };
type System = "iOS" | "Android" | "desktop";

let system: System;
let cameras: string[];
/** Devices that fail to open, with the name of the error. */
let failing: Record<string, string>;
let opened: Track[];
let publisher: Publisher;

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const running = (kind?: string) =>
  opened.filter((track) => track.readyState === "live" && track.kind === (kind ?? track.kind));
const sent = () => broadcast.media?.getTracks().map(({ label, readyState }) => `${label} ${readyState}`);

/** iOS ends the running track before it delivers another of its kind. Android refuses the second one. */
async function openDevice(kind: string, label: string | undefined): Promise<Track> {
  if (label === undefined) throw new DOMException("", "OverconstrainedError");
  if (system === "iOS") for (const track of running(kind)) track.end();
  await new Promise((done) => setTimeout(done, 100));
  if (system === "Android" && running(kind).length > 0) throw new DOMException("", "NotReadableError");
  if (failing[label]) throw new DOMException("", failing[label]);
  opened.push(new Track(kind, label));
  return opened.at(-1) as Track;
}

async function getUserMedia({ video, audio }: { video?: Constraints; audio?: Constraints }): Promise<Media> {
  const fits = (id: string) =>
    id === (video?.deviceId?.exact ?? id) && FACING[id] === (video?.facingMode?.exact ?? FACING[id]);
  return new Media([
    ...(video ? [await openDevice("video", cameras.find(fits))] : []),
    ...(audio ? [await openDevice("audio", audio.deviceId?.exact ?? "mic")] : []),
  ]);
}

async function goLive(on: System, available = ["front", "back"]): Promise<void> {
  system = on;
  cameras = available;
  void publisher.open({});
  await pass(1_000);
  publisher.start(false);
}

function expectLiveWith(camera: string, microphone = "mic"): void {
  expect(publisher.shown).toMatchObject({ phase: "live", interrupted: false });
  expect(broadcast).toMatchObject({ starts: 1, stops: 0 });
  expect(sent()).toEqual([`${camera} live`, `${microphone} live`]);
  expect(running()).toHaveLength(2);
}

beforeEach(() => {
  vi.useFakeTimers();
  failing = {};
  opened = [];
  Object.assign(broadcast, { media: undefined, starts: 0, stops: 0 });
  vi.stubGlobal("MediaStream", Media);
  const enumerateDevices = async () => cameras.map((deviceId) => ({ kind: "videoinput", deviceId }));
  const getDisplayMedia = async () => new Media([await openDevice("video", "screen")]);
  vi.stubGlobal("navigator", { mediaDevices: { getUserMedia, getDisplayMedia, enumerateDevices } });
  publisher = new Publisher("cam");
});
afterEach(() => {
  publisher.close();
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

describe.each<System>(["iOS", "Android", "desktop"])("on %s", (on) => {
  beforeEach(() => goLive(on));

  test("choosing another camera and microphone keeps the broadcast", async () => {
    void publisher.open({ camera: "back" });
    await pass(1_000);
    expectLiveWith("back");
    void publisher.open({ microphone: "headset" });
    await pass(1_000);
    expectLiveWith("back", "headset");
    expect(publisher.shown.problem).toBeUndefined();
  });

  test("the camera flips there and back, and hidden video stays hidden", async () => {
    for (const track of running("video")) track.enabled = false;
    for (const camera of ["back", "front"]) {
      void publisher.flip();
      await pass(1_000);
      expectLiveWith(camera);
      expect(running("video")[0]?.enabled).toBe(false);
    }
  });

  test("a double tap flips once", async () => {
    void publisher.flip();
    await pass(50);
    void publisher.flip();
    await pass(1_000);
    expectLiveWith("back");
  });

  test("a camera that does not start is reported, and the previous one continues", async () => {
    failing = { back: "NotReadableError" };
    void publisher.flip();
    await pass(1_000);
    expectLiveWith("front");
    expect(publisher.shown.problem).toMatchObject({ code: "camera" });
  });

  test("turning off during a flip leaves no device on", async () => {
    void publisher.flip();
    await pass(50);
    publisher.close();
    await pass(60_000);
    expect(running()).toEqual([]);
    expect(publisher.shown.phase).toBe("off");
  });
});

test("cameras that do not say where they face are taken in turn", async () => {
  await goLive("Android", ["one", "two"]);
  for (const camera of ["two", "one"]) {
    void publisher.flip();
    await pass(1_000);
    expectLiveWith(camera);
  }
});

describe("an interruption", () => {
  beforeEach(() => goLive("Android"));
  const loseDevices = (error: string) => {
    failing = { front: error };
    for (const track of running()) track.end();
  };

  test("by another app ends when the devices are free, with the microphone still muted", async () => {
    for (const track of running("audio")) track.enabled = false;
    loseDevices("NotReadableError");
    await pass(15_000);
    expect(publisher.shown).toMatchObject({ phase: "live", interrupted: true, problem: undefined });
    failing = {};
    await pass(2_000);
    expectLiveWith("front");
    expect(running("audio")[0]?.enabled).toBe(false);
  });

  test("by a call, which only mutes the tracks, is shown until it is over", async () => {
    for (const track of running()) track.mute(true);
    await pass(60_000);
    expect(publisher.shown).toMatchObject({ phase: "live", interrupted: true });
    for (const track of running()) track.mute(false);
    expectLiveWith("front");
  });

  test("in the background opens no device until the page is visible", async () => {
    const hidden = vi.spyOn(document, "hidden", "get").mockReturnValue(true);
    for (const track of running()) track.end();
    await pass(10_000);
    expect(running()).toEqual([]);
    hidden.mockReturnValue(false);
    await pass(2_000);
    expectLiveWith("front");
  });

  test("never puts a different camera on air, and ends the broadcast after 30 s", async () => {
    cameras = ["back"];
    running("video")[0]?.end();
    await pass(29_000);
    expect(publisher.shown.phase).toBe("live");
    await pass(3_000);
    expect(opened.map(({ label }) => label)).toEqual(["front", "mic"]);
    expect(running()).toEqual([]);
    expect(publisher.shown).toMatchObject({ phase: "off", dropped: true, problem: { code: "source-ended" } });
  });

  test("during which the phone slept does not resume", async () => {
    loseDevices("NotReadableError");
    await pass(500);
    vi.setSystemTime(Date.now() + 600_000);
    failing = {};
    await pass(2_000);
    expect(opened).toHaveLength(2);
    expect(publisher.shown.phase).toBe("off");
  });

  test("by a revoked permission ends the broadcast at once", async () => {
    loseDevices("NotAllowedError");
    await pass(500);
    expect(publisher.shown).toMatchObject({ phase: "off", problem: { code: "source-ended" } });
  });

  test("can be ended by flipping to the other camera", async () => {
    loseDevices("NotReadableError");
    await pass(3_050);
    void publisher.flip();
    await pass(60_000);
    expectLiveWith("back");
  });
});

describe("a presenter", () => {
  const labels = (tracks: Track[]) => tracks.map(({ label }) => label);
  const end = (name: string) =>
    running()
      .find(({ label }) => label === name)
      ?.end();
  const choose = async (layout: Layout) => {
    void publisher.open(sceneFor(layout, publisher.shown.settings));
    await pass(1_000);
  };
  beforeEach(async () => {
    await goLive("desktop");
    await choose("corner");
  });

  test("switches layouts without opening anything again", async () => {
    await choose("camera");
    expect(sent()).toEqual(["front live", "mic live"]);
    await choose("screen");
    expect(sent()).toEqual(["canvas live", "mic live"]);
    expect(labels(opened)).toEqual(["front", "mic", "screen"]);
  });

  test("returns to the camera when the share ends, and a hidden camera stays hidden", async () => {
    const camera = opened[0] as Track;
    camera.enabled = false;
    end("screen");
    await pass(0);
    expectLiveWith("front");
    expect(camera.enabled).toBe(false);
  });

  test("can stop sharing while another microphone is opening", async () => {
    void publisher.open({ microphone: "headset" });
    await pass(50);
    publisher.stopSharing();
    await pass(1_000);
    expectLiveWith("front");
  });

  test("gets a lost microphone back while the studio is hidden", async () => {
    vi.spyOn(document, "hidden", "get").mockReturnValue(true);
    end("mic");
    await pass(2_000);
    expect(sent()).toEqual(["canvas live", "mic live"]);
  });

  test("continues without a camera that is gone, and no other turns on when the share ends", async () => {
    cameras = ["back"];
    end("front");
    await pass(32_000);
    expect(publisher.shown).toMatchObject({ settings: { layout: "screen" }, problem: { code: "source-ended" } });
    end("screen");
    await pass(60_000);
    expect(publisher.shown).toMatchObject({ phase: "live", interrupted: false });
    expect(sent()).toEqual(["canvas live", "mic live"]);
    expect(labels(running())).toEqual(["mic"]);
  });
});

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type Cue, parseSei } from "../rtc/src/cue";
import { cueTap } from "../rtc/src/cues";
import { search } from "../src/pages/transcript/search";
import { preferredLanguage } from "../src/play/caption-menu";
import { CueSchedule, frameClock } from "../src/play/hls-cues";

const utf8 = (text: string) => [...new TextEncoder().encode(text)];
const integer = (value: number, length: number) =>
  Array.from({ length }, (_, index) => Math.floor(value / 256 ** (length - 1 - index)) % 256);

function entry(id: number, { age = 0, kind = 1, duration = 0, language = "", data = "" } = {}): number[] {
  const header = [integer(age, 2), integer(id, 8), kind, integer(duration, 4), language.length, utf8(language)];
  return [...header, integer(utf8(data).length, 2), utf8(data)].flat();
}

/** An SEI NAL unit without its header, with emulation prevention. */
function sei(...entries: number[][]): Uint8Array {
  const payload = [utf8("keystone.cues.v1"), ...entries].flat();
  const size = [...Array(Math.floor(payload.length / 255)).fill(255), payload.length % 255];
  const escaped: number[] = [];
  for (const byte of [5, ...size, ...payload, 0x80]) {
    if (byte <= 3 && escaped.at(-1) === 0 && escaped.at(-2) === 0) escaped.push(3);
    escaped.push(byte);
  }
  return Uint8Array.from(escaped);
}

class Receiver {
  input = new TransformStream();
  writer = this.input.writable.getWriter();
  decoded = 0;
  shown: number | undefined;

  createEncodedStreams() {
    return { readable: this.input.readable, writable: new WritableStream({ write: () => void this.decoded++ }) };
  }
  getSynchronizationSources = () => (this.shown === undefined ? [] : [{ rtpTimestamp: this.shown }]);
  /** The RTP timestamp wraps at 100 ms. */
  timestamp = (ms: number) => ((ms - 100) * 90) >>> 0;

  async receive(ms: number, ...entries: number[][]) {
    const data = Uint8Array.from([0, 0, 0, 1, 0x67, 1, 0, 0, 1, 6, ...sei(...entries), 0, 0, 0, 1, 0x65, 1]).buffer;
    await this.writer.write({ timestamp: this.timestamp(ms), data });
    await vi.advanceTimersByTimeAsync(0);
  }
  async show(ms: number) {
    this.shown = this.timestamp(ms);
    await vi.advanceTimersByTimeAsync(20);
  }
}

async function player() {
  const ids: number[] = [];
  const video = { paused: false, videoWidth: 0 };
  const tap = await cueTap(video as HTMLVideoElement, ({ id }) => ids.push(Number(id)));
  await vi.advanceTimersByTimeAsync(1_000);
  const open = () => {
    const receiver = new Receiver();
    return Object.assign(receiver, tap?.(receiver as unknown as RTCRtpReceiver));
  };
  const session = open();
  session.start();
  return { ids, video, session, open };
}

beforeEach(() => {
  vi.useFakeTimers();
  vi.stubGlobal("RTCRtpReceiver", Receiver);
});
afterEach(() => void vi.useRealTimers());

test("SEI yields text and binary cues, and skips unknown kinds and truncated records", () => {
  const data = "<b>Grüße</b>\0\0\x03".repeat(40);
  const caption = entry(1_798_607_826_099_545, { kind: 0, age: 40, duration: 3000, language: "de", data });
  const unit = sei(caption, entry(2, { kind: 9 }), entry(3, { kind: 2, data: "ID3" }));
  const { cues } = parseSei([unit]);
  expect(cues).toEqual([
    { ageMs: 40, cue: { id: "1798607826099545", kind: "caption", data, language: "de", duration_ms: 3000 } },
    { ageMs: 0, cue: { id: "3", kind: "id3", data: "SUQz", language: null, duration_ms: 0 } },
  ]);
  for (let length = 0; length < unit.length - 1; length++)
    expect([[], cues.slice(0, 1)]).toContainEqual(parseSei([unit.subarray(0, length)]).cues);
});

test("a cue waits for its frame, across a timestamp wrap and a pause", async () => {
  const { ids, session, video } = await player();
  await session.receive(80, entry(1));
  await session.receive(120, entry(2));
  await session.show(40);
  expect(ids).toEqual([]);
  await session.show(80);
  video.paused = true;
  await session.show(120);
  expect(ids).toEqual([1]);
  video.paused = false;
  await session.receive(160);
  expect([ids, session.decoded]).toEqual([[1, 2], 3]);
});

test("a lost frame's cue comes with the next keyframe, before later cues", async () => {
  const { ids, session } = await player();
  await session.receive(80, entry(2));
  await session.receive(200, entry(1, { age: 160 }), entry(2, { age: 120 }), entry(3));
  await session.show(200);
  expect(ids).toEqual([1, 2, 3]);
});

test("a new viewer gets a caption that is still shown, but no earlier cues", async () => {
  const { ids, session } = await player();
  await session.receive(0, entry(1, { age: 3000 }), entry(2, { age: 2000, kind: 0, duration: 3000 }));
  await session.show(0);
  expect(ids).toEqual([2]);
});

test("a raced session reports nothing until it wins, and then only what is new", async () => {
  const { ids, session, open } = await player();
  await session.receive(0, entry(1));
  await session.show(0);
  const rival = open();
  await rival.receive(9000, entry(1, { age: 500 }), entry(2, { age: 300 }));
  await rival.show(9000);
  expect(ids).toEqual([1]);
  session.stop();
  rival.start();
  await session.receive(0, entry(3));
  expect(ids).toEqual([1, 2]);
});

test.each([
  ["live HLS reports skipped cues, once", true, ["1", "2", "5,9", ""]],
  ["a recording reports only what playback crosses, each time", false, ["1", "2", "9", "1"]],
])("%s", (_, isLive, expected) => {
  const schedule = new CueSchedule(isLive);
  for (const time of [9, 1, 2, 5, 2]) schedule.add({ id: `${time}` } as Cue, time);
  const reported = [1, 2.1, 9, 1].map((time) => {
    schedule.seek(time);
    return schedule.advance(time + 0.9).due.map(({ cue }) => cue.id);
  });
  expect(reported.map(String)).toEqual(expected);
});

test("HLS cues wait for a frozen video, but not for one that is no longer rendered", () => {
  const video = Object.assign(document.createElement("video"), { currentTime: 6, requestVideoFrameCallback: vi.fn() });
  const clock = frameClock(video, vi.fn(), new AbortController().signal);
  video.requestVideoFrameCallback.mock.lastCall?.[0](0, { mediaTime: 5 });
  vi.advanceTimersByTime(1_000);
  expect(clock()).toBeCloseTo(5);
  vi.advanceTimersByTime(2_000);
  expect(clock()).toBe(6);
});

test("captions start in the chosen language, or else in the browser's", () => {
  vi.spyOn(navigator, "languages", "get").mockReturnValue(["de-CH", "en"]);
  const choices = [undefined, "fr", "ja", ""].map((chosen) => preferredLanguage(["", "en", "fr", "de"], chosen));
  expect(choices).toEqual(["de", "fr", "de", ""]);
});

test.each([
  ["cafe", 2, ["İ |Café|, |café|. The new"]],
  [" NEW  office isn't", 1, ["İ Café, café. The |new|", "|office isn’t| (yet) open"]],
  ["(yet", 1, ["office isn’t |(yet|) open"]],
  [".*", 0, []],
])("the transcript is searched for %j", (query, count, expected) => {
  const texts = ["İ Café, cafe\u0301.\nThe new", "office isn’t (yet) open"];
  const { lines, matches } = search(
    texts.map((text) => ({ text, start_ms: 0, end_ms: 1, unix_ms: null })),
    query,
  );
  expect([matches, lines.map(({ parts }) => parts.join("|"))]).toEqual([count, expected]);
});

test("SEI after the slices is read, where OBS puts its captions", async () => {
  const { ids, session } = await player();
  const data = Uint8Array.from([0, 0, 0, 1, 0x65, 1, 0, 0, 0, 1, 6, ...sei(entry(1, { age: 0 }))]).buffer;
  await session.writer.write({ timestamp: session.timestamp(0), data });
  await session.show(0);
  expect(ids).toEqual([1]);
});

import { expect, test, vi } from "vitest";
import { findKeyframe } from "../src/play/keyframe";
import { startsWithKeyframe } from "../src/play/mp4";
import { dropVideo, keyframeOffset } from "../src/play/mpegts";

const VIDEO = 0xe0;
const AUDIO = 0xc0;
const IDR = 0x65;
const SLICE = 0x41;

/** One PES packet in TS packets, with `padding` bytes before its NAL unit. */
function pes(streamId: number, seconds: number, nal: number, padding = 0): number[] {
  const pts = Math.round(seconds * 90_000) % 2 ** 33;
  const stamp = [0x21 | (Math.floor(pts / 2 ** 30) << 1), pts >> 22, (pts >> 14) | 1, pts >> 7, (pts << 1) | 1];
  const payload = [0, 0, 1, streamId, 0, 0, 0x80, 0x80, 5, ...stamp, ...Array(padding).fill(9), 0, 0, 1, nal];
  const packets: number[] = [];
  while (payload.length > 0) {
    const part = payload.splice(0, 184);
    const adaptation = part.length < 184 ? [183 - part.length, ...Array(183 - part.length).fill(0)] : [];
    packets.push(0x47, packets.length ? 0 : 0x40, streamId, adaptation.length ? 0x30 : 0x10, ...adaptation, ...part);
  }
  return packets;
}
const segment = (...packets: number[][]) => new Uint8Array(packets.flat());

test.each([
  ["at the start", segment(pes(VIDEO, 7, IDR)), 0],
  ["in the middle", segment(pes(VIDEO, 7, SLICE), pes(VIDEO, 8.5, IDR)), 1.5],
  ["after a PTS wrap", segment(pes(VIDEO, 95_443, SLICE), pes(VIDEO, 95_445, IDR)), 2],
  ["after a backward PTS jump", segment(pes(VIDEO, 7.04, SLICE), pes(VIDEO, 7, IDR)), 0],
  ["absent, with a start code in the audio", segment(pes(VIDEO, 7, SLICE), pes(AUDIO, 7, IDR)), undefined],
  ["not needed without video", segment(pes(AUDIO, 7, SLICE)), 0],
])("keyframe %s", (_, bytes, offset) => {
  expect(keyframeOffset(bytes)).toBe(offset);
});

test("a start code is found at every position, also across packets", () => {
  for (let padding = 0; padding < 400; padding++)
    expect(keyframeOffset(segment(pes(VIDEO, 1, SLICE), pes(VIDEO, 2, IDR, padding)))).toBe(1);
});

test("dropping video leaves null packets and the audio", () => {
  const audio = pes(AUDIO, 1, SLICE);
  const bytes = segment(pes(VIDEO, 1, SLICE, 200), audio);
  dropVideo(bytes.buffer);
  expect([1, 189].map((at) => new DataView(bytes.buffer).getUint16(at))).toEqual([0x1fff, 0x1fff]);
  expect(bytes.slice(376)).toEqual(segment(audio));
});

test("no single corrupt byte makes the parser throw", () => {
  const valid = segment(pes(VIDEO, 1, SLICE));
  const corrupt = (at: number) => {
    for (let value = 0; value < 256; value++) keyframeOffset(valid.slice().fill(value, at, at + 1));
  };
  for (const at of valid.keys()) expect(() => corrupt(at)).not.toThrow();
});

test.each([
  ["key key none key", 9, 4],
  ["none none key key", 5, 8],
  ["expired none key", 5, 8],
  ["key", -6, 0],
  ["none none none", 5, undefined],
])("segments %j with target %d s start at %s", async (names, target, position) => {
  vi.stubGlobal(
    "fetch",
    async (url: string) =>
      new Response(segment(pes(VIDEO, 0, url === "none" ? SLICE : IDR)), { status: url === "expired" ? 404 : 200 }),
  );
  const segments = names.split(" ").map((url, index) => ({ url, start: index * 4, duration: 4 }));
  expect(await findKeyframe(segments, target)).toBe(position);
});

function fragment(sampleFlags: number): Uint8Array<ArrayBuffer> {
  const words = (...values: number[]) => values.flatMap((value) => [value >> 24, value >> 16, value >> 8, value]);
  const box = (type: string, body: number[]) => [...words(body.length + 8), ...new TextEncoder().encode(type), ...body];
  const audio = box("traf", box("trun", words(0x301, 1, 0, 0x1_0000, 0x1_0000)));
  const video = box("traf", box("trun", words(0xf01, 1, 0, 3600, 0x1_0000, sampleFlags, 0)));
  return new Uint8Array(box("moof", [...box("mfhd", words(0, 1)), ...audio, ...video]));
}

test("an MP4 segment starts with a keyframe if its first video sample is a sync sample", () => {
  expect([0x200_0000, 0x101_0000].map((flags) => startsWithKeyframe(fragment(flags).buffer))).toEqual([true, false]);
});

test("truncated or corrupt MP4 does not make the parser throw", () => {
  const valid = fragment(0);
  for (const at of valid.keys())
    for (const { buffer } of [valid.slice(0, at), valid.with(at, 0), valid.with(at, 255)])
      expect(() => startsWithKeyframe(buffer)).not.toThrow();
});

import { expect, test } from "vitest";
import { CaptionDecoder } from "../src/play/captions";

const LOAD = "\x14\x20";
const SHOW = "\x14\x2f";
const ERASE = "\x14\x2c";
const ROLL_UP = "\x14\x25";
const NEW_LINE = "\x14\x2d";

/** One byte pair a second, from second 1. */
const frames = (pairs: string[], flags = 0xfc) =>
  pairs.map((pair, index) => ({
    pts: index + 1,
    bytes: Uint8Array.of(0x41, 0xff, flags, pair.charCodeAt(0), pair.charCodeAt(1)),
  }));

test("a pop-on caption that spans parts shows before its end has arrived", () => {
  const decoder = new CaptionDecoder();
  const shown = frames([LOAD, "Hi", "!!", SHOW, ERASE]).map((frame) => {
    decoder.add([frame]);
    return decoder.textAt(frame.pts);
  });
  expect(shown).toEqual(["", "", "", "Hi!!", ""]);
});

test("reordered and reloaded frames are decoded once, and seeks rebuild the screen", () => {
  const decoder = new CaptionDecoder();
  const samples = frames([ROLL_UP, "ab", "cd", NEW_LINE, "ef"]);
  for (const sample of [...samples.toReversed(), ...samples]) decoder.add([sample]);
  expect([5, 2, 3, 100].map((seconds) => decoder.textAt(seconds))).toEqual(["abcd\nef", "ab", "abcd", ""]);
});

test("padding, invalid pairs and other SEI messages are not captions", () => {
  const decoder = new CaptionDecoder();
  decoder.add([...frames(["\x80\x80"]), ...frames(["ab"], 0xf8), ...frames(["ab"], 0xfe), { pts: 1 }]);
  expect(decoder.isEmpty).toBe(true);
});

test("captions continue after data that moves the cursor off the screen", () => {
  const decoder = new CaptionDecoder();
  const tabs = Array(30).fill(["\x17\x23", "\x17\x22"]).flat();
  const samples = frames([ROLL_UP, ...tabs, LOAD, "OK", SHOW]);
  decoder.add(samples);
  expect(samples.map(({ pts }) => decoder.textAt(pts)).at(-1)).toBe("OK");
});

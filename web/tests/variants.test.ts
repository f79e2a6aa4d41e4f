import { expect, test } from "vitest";
import type { Rendition } from "../src/api/schema";
import { type Selection, Variants } from "../src/play/variants";

/** A portrait stream with these short sides, smallest first. */
function session(...sides: number[]) {
  const levels = sides.map((width) => ({ width, height: width * 2, loadError: 0 }));
  const hls = {
    levels,
    manualLevel: -1,
    set loadLevel(level: number) {
      this.manualLevel = level;
    },
  };
  return hls as unknown as Parameters<Variants["update"]>[0];
}
const offer = (...names: Rendition[]) => names.map((name) => ({ name, width: 0, height: 0 }));
function start(selection: Selection): Variants {
  const variants = new Variants(() => selection);
  variants.start();
  return variants;
}

test("a pinned variant is loaded until it fails", () => {
  const hls = session(240, 480, 720);
  const variants = start({ pinned: "480p", offered: offer("source", "480p", "240p") });
  const names = () => variants.update(hls, 0).renditions.map(({ name }) => name);
  expect([names(), hls.manualLevel]).toEqual([["source", "480p", "240p"], 1]);
  Object.assign(hls.levels[1] ?? {}, { loadError: 1 });
  expect([names(), hls.manualLevel]).toEqual([["source", "240p"], -1]);
});

test("a ladder that starts later reloads the session, with backoff", () => {
  const selection: Selection = { pinned: undefined, offered: [] };
  const variants = start(selection);
  const reloads = (...seconds: number[]) => seconds.map((at) => variants.update(session(720), at * 1000).reload);
  expect(reloads(0, 60)).toEqual([false, false]);
  selection.offered = offer("source", "240p");
  expect(reloads(61, 75, 76)).toEqual([false, false, true]);
  selection.offered = [];
  variants.start();
  selection.offered = offer("source", "240p");
  expect(reloads(100, 129, 130)).toEqual([false, false, true]);
});

test("simulcast layers, which HLS lacks, cause no reload", () => {
  const variants = start({ pinned: undefined, offered: offer("source", "360p") });
  expect([0, 600_000].map((at) => variants.update(session(720), at).reload)).toEqual([false, false]);
});

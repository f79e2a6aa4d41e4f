import { expect, test } from "vitest";
import { JitterTarget, PaintPhase, SlowLink } from "../rtc/src/adaptation";
import type { Rates } from "../rtc/src/stats";

const CLEAN = { at: 0, frames: 0, audioPackets: 0, bytes: 0, lost: 0, width: 640, height: 360, kbps: 800, fps: 30 };

/** Feeds one reading a second. `lost` and `nacks` are per second. */
function feeder<T>(update: (rates: Rates) => T) {
  const total = { at: 0, bytes: 0, lost: 0, nacks: 0 };
  return (seconds: number, { lost = 0, nacks = 0, ...rest }: Partial<Rates> = {}): T[] =>
    Array.from({ length: seconds }, () => {
      total.at += 1_000;
      total.bytes += (rest.kbps ?? CLEAN.kbps) * 125;
      total.lost += lost;
      total.nacks += nacks;
      return update({ ...CLEAN, rtt: 150, ...rest, ...total });
    });
}

test("the jitter buffer grows under repeated loss, and returns to the browser's choice", () => {
  const target = new JitterTarget();
  const feed = feeder((rates) => target.update(rates));
  expect([...feed(1, { nacks: 9, rtt: 50 }), ...feed(9, { rtt: 50 })]).toEqual(Array(10).fill(null));
  expect(feed(3, { nacks: 2, rtt: 50 })).toEqual([null, 240, 240]);
  expect(feed(2, { nacks: 2, rtt: 900 })).toEqual([1_000, 1_000]);
  const after = feed(70);
  expect(after[19]).toBeGreaterThanOrEqual(540);
  expect(after.at(-1)).toBeNull();
});

test("on a long round trip the first loss lengthens the jitter buffer", () => {
  const target = new JitterTarget();
  const feed = feeder((rates) => target.update(rates));
  expect([...feed(2), ...feed(1, { nacks: 1 })]).toEqual([null, null, 540]);
});

/** The targets for 30 fps with this playout delay, and these dropped frames in each second. */
function phaseTargets(drops: number[], delaySeconds = 0.05): number[] {
  const phase = new PaintPhase();
  let dropped = 0;
  return drops.map((more, second) => {
    dropped += more;
    const count = 30 * (second + 1);
    const waited = { seconds: 0, count };
    return phase.update({ ...CLEAN, at: 1_000 * second, waited, targetSeconds: count * delaySeconds }, dropped);
  });
}

test("steady drops shift video by half a frame, forth and back", () => {
  expect(phaseTargets([0, 4, 0, 1, 1, 1, 0, 4])).toEqual([0, 76, 76, 76, 76, 0, 0, 76]);
  expect(phaseTargets([0, 4, ...Array(31).fill(0)]).slice(-2)).toEqual([76, 0]);
  expect(phaseTargets([0, 4], 5)).toEqual([0, 1_000]);
});

test("an earlier session's drops, rare ones, a hidden page and an unknown delay shift nothing", () => {
  expect(phaseTargets([4, 1, 0, 1, 0, 1, 30, 30, 2])).toEqual(Array(9).fill(0));
  expect(phaseTargets([0, 4, 4], 0)).toEqual([0, 0, 0]);
});

test("a link is slow while video stays choppy after heavy loss", () => {
  const link = new SlowLink();
  const feed = feeder((rates) => link.update(rates));
  feed(5);
  feed(2, { lost: 80, fps: 0 });
  expect(feed(20, { fps: 1 }).indexOf(true)).toBe(3);
  expect(feed(3).at(-1)).toBe(false);
});

test("neither an outage, nor loss alone, nor a slide show is a slow link", () => {
  const link = new SlowLink();
  const feed = feeder((rates) => link.update(rates));
  const slides = feed(20, { fps: 1 });
  const outage = [...feed(5), ...feed(9, { kbps: 0, fps: 0 }), ...feed(2, { lost: 500, fps: 0 }), ...feed(5)];
  expect([...slides, ...outage, ...feed(20, { lost: 30 })]).not.toContain(true);
});

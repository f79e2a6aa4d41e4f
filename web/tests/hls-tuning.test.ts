import { expect, test } from "vitest";
import { Pacer, PhaseShifter, waitsNeedlessly } from "../src/play/hls-tuning";

const PARTS = { partTarget: 0.25, partHoldBack: 0.75, targetduration: 2 };
const SEGMENTS = { partTarget: 0, partHoldBack: 0, targetduration: 2 };
const TICK = 0.1;

/** Plays for `seconds` from the hold-back. `delay` is how late media arrives at a given time. */
function simulate(
  targets: typeof PARTS,
  seconds: number,
  delay: (now: number) => number,
  pacer = new Pacer(),
  delivery?: "pushed",
) {
  const step = targets.partTarget || targets.targetduration;
  const result = { stalls: 0, skips: 0, rateChanges: 0, latency: 0 };
  let position = -(targets.partHoldBack || 4);
  let end = 0;
  let previousRate = 1;
  let stalled = false;
  pacer.sample(0, 0, targets);
  for (let now = 0; now < seconds; now += TICK) {
    end = Math.max(end, Math.floor((now - delay(now)) / step) * step);
    const { rate, skip } = pacer.sample(now, end - position, targets, delivery);
    result.skips += Number(skip > 0);
    result.rateChanges += Number(rate !== previousRate);
    result.latency = now - position;
    const starved = end - position < TICK / 2;
    position = Math.min(end, position + skip + rate * TICK);
    if (starved && !stalled) {
      result.stalls++;
      pacer.stalled(now);
    }
    previousRate = rate;
    stalled = starved;
  }
  return result;
}
const outage = (now: number, seconds: number) => (now > 10 && now < 10 + seconds ? now - 10 : 0);

test.each([PARTS, SEGMENTS])("jitter never changes the rate (%j)", (targets) => {
  const jitter = (now: number) => 0.2 * Math.abs(Math.sin(now * 7));
  expect(simulate(targets, 600, jitter)).toMatchObject({ stalls: 0, skips: 0, rateChanges: 0 });
});

test.each([
  [1.5, { skips: 0, rateChanges: 2 }],
  [8, { skips: 1, rateChanges: 0 }],
])("the latency of a %d s outage is removed in one go", (seconds, expected) => {
  const result = simulate(PARTS, 30, (now) => outage(now, seconds));
  expect(result).toMatchObject({ stalls: 1, ...expected });
  expect(result.latency).toBeLessThan(0.8);
});

test.each([
  [2, { rate: 1, skip: 1 }],
  [20, { rate: 1.1, skip: 0 }],
])("a spare second, %d s after joining, gives %j", (now, expected) => {
  const pacer = new Pacer();
  pacer.joined(0);
  expect(pacer.sample(now, 1.5, PARTS)).toEqual(expected);
});

test("pushed parts play closer to live, except after a stall", () => {
  const saving = (delay: (now: number) => number) =>
    simulate(PARTS, 60, delay).latency - simulate(PARTS, 60, delay, new Pacer(), "pushed").latency;
  const jitter = (now: number) => 0.03 * Math.abs(Math.sin(now * 7));
  expect(saving(jitter)).toBeGreaterThan(0.07);
  expect(simulate(PARTS, 600, jitter, new Pacer(), "pushed")).toMatchObject({ stalls: 0, skips: 0, rateChanges: 2 });
  expect(saving((now) => outage(now, 1.5))).toBeCloseTo(0, 1);
});

test("Safari skips ahead instead of changing the rate", () => {
  const result = simulate(PARTS, 30, (now) => outage(now, 1.5), new Pacer(true));
  expect(result).toMatchObject({ stalls: 1, skips: 1, rateChanges: 0 });
  expect(result.latency).toBeLessThan(0.8);
});

test("a playlist without parts catches up too", () => {
  expect(simulate(SEGMENTS, 40, (now) => outage(now, 12)).latency).toBeLessThan(4.2);
});

test("a connection with an outage every 15 s keeps a larger buffer", () => {
  const result = simulate(PARTS, 600, (now) => outage(now % 15, 2));
  // It catches up after the first two of 40 outages only.
  expect(result).toMatchObject({ skips: 0, rateChanges: 4 });
  expect(result.stalls).toBeLessThan(5);
});

test("a stall is ended once the hold-back is buffered", () => {
  const waits = (readyState: number, end: number) => {
    const buffered = { length: 1, start: () => 0, end: () => end };
    const video = { readyState, HAVE_FUTURE_DATA: 3, currentTime: 10, buffered } as unknown as HTMLMediaElement;
    return waitsNeedlessly(video, { partHoldBack: 0.6, partTarget: 0.2, targetduration: 2 });
  };
  expect([waits(2, 10.3), waits(2, 10.7), waits(4, 10.7)]).toEqual([false, true, false]);
});

/** The samples at which the rate is not 1, given the frames dropped before each. */
function shifts(drops: number[]) {
  const phase = new PhaseShifter();
  let total = 0;
  return drops.flatMap((dropped, index) => {
    total += dropped;
    const rate = phase.sample(index / 10, total);
    return rate === 1 ? [] : [{ index, rate }];
  });
}

test("dropping every third frame slows playback for one sample", () => {
  expect(shifts([0, 0, 1, 0, 2, 1, 1, 0, 0, 0])).toEqual([{ index: 5, rate: 0.97 }]);
});

test("a shift that does not help is followed by one of another size", () => {
  expect(shifts([1, 1, 1, 1, 1, 1, 0, 0]).map(({ rate }) => rate)).toEqual([0.97, 0.95]);
});

test("hiccups do not shift the phase", () => {
  expect(shifts([0, 9, 3, 0, 0, 0, 0, 1, 0, 0, 0, 0, 1])).toEqual([]);
});

test("an overloaded device shifts the phase three times a minute", () => {
  const minutes = shifts(Array(1200).fill(1)).map(({ index }) => Math.floor(index / 600));
  expect(minutes).toEqual([0, 0, 0, 1, 1, 1]);
});

import { expect, test } from "vitest";
import { Playtime } from "../src/pages/event/playtime";

/** Each sample is a time and a position, in seconds. */
function play(samples: [number, number | undefined][], rate = 1, playtime = new Playtime()) {
  for (const [at, position] of samples) playtime.add({ at: at * 1000, position, rate, replay: false });
  return playtime;
}
const seconds = (playtime: Playtime, now = 1_000) =>
  playtime.report(now * 1000).spans.map((span) => Math.round(span.duration_ms / 1000));
const each = (...positions: (number | undefined)[]) =>
  positions.map((position, at): [number, number | undefined] => [at, position]);

test("pauses, stalls, seeks and sleep are not watch time", () => {
  expect(seconds(play(each(0, 1, 2, undefined, undefined, 2, 3)))).toEqual([2, 1]);
  expect(seconds(play(each(0, 1, 1, 1, 2)))).toEqual([1, 1]);
  expect(seconds(play(each(0, 1, 600, 601)))).toEqual([3]);
  expect(seconds(play(each(0, 2, 4), 2))).toEqual([2]);
  expect(
    seconds(
      play([
        [0, 0],
        [900, 1],
      ]),
    ),
  ).toEqual([1]);
});

test("a hidden tab counts in full, although its timers run once a minute", () => {
  expect(
    seconds(
      play([
        [0, 0],
        [60, 60],
      ]),
    ),
  ).toEqual([60]);
});

test("a period is repeated until it is confirmed, and while it grows", () => {
  const playtime = play(each(0, 1, 1, 2, 3));
  expect([seconds(playtime), seconds(playtime)]).toEqual([
    [1, 2],
    [1, 2],
  ]);
  playtime.report(4_000).confirm();
  expect(seconds(playtime)).toEqual([]);
  expect(seconds(play([[5, 4]], 1, playtime))).toEqual([3]);
  expect(seconds(play([[7_200, 7_199]], 1, playtime), 7_200)).toEqual([3_600]);
});

test("a backlog is sent in parts", () => {
  const playtime = play(each(...Array.from({ length: 51 }, (_, at) => Math.floor(at / 2))));
  expect(seconds(playtime)).toHaveLength(20);
  playtime.report(60_000).confirm();
  expect(seconds(playtime)).toHaveLength(5);
});

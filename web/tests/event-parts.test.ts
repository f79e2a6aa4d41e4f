import { expect, test } from "vitest";
import type { Recording } from "../src/api/schema";
import { watched } from "../src/pages/event/attendance";
import { firstPart, locate } from "../src/pages/event/parts";

const date = (minute: number): string => new Date(minute * 60_000).toISOString();
const minuteAt = (minute: number) =>
  ({ id: `r${minute}`, duration_ms: 60_000, media_from: date(minute), media_to: date(minute + 1) }) as Recording;
const first = minuteAt(40);
const second = minuteAt(50);

test("a trim at the join of two recordings takes nothing of the other one", () => {
  expect(locate([first, second], 60_000)).toEqual({ part: second, ms: 0 });
  expect(locate([first, second], 60_000, "end")).toEqual({ part: first, ms: 60_000 });
  expect(locate([first, second], 121_000, "end")).toEqual({ part: second, ms: 60_000 });
});

test("an event starts after the last long break", () => {
  expect(firstPart([second, first, minuteAt(0)], minuteAt(80))).toBe(first);
});

test("attendance keeps the seconds", () => {
  expect([0, 42, 92, 120].map(watched)).toEqual(["–", "42 s", "1 min 32 s", "2 min"]);
});

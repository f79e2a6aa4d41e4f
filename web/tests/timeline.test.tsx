import { QueryClient, QueryClientProvider } from "@tanstack/preact-query";
import { cleanup, fireEvent, render, screen } from "@testing-library/preact";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { Problem } from "../rtc/src/problem";
import { useListing } from "../src/pages/timeline/gaps";
import { DAY, fieldValue, HOUR, ticksIn, timesOf } from "../src/pages/timeline/local-time";
import { TimeField } from "../src/pages/timeline/time-field";
import { clockTime } from "../src/play/clock";
import { Cursor } from "../src/play/cursor";
import { linked } from "../src/play/linked";
import { unixTime } from "../src/play/recorded";
import { dateOf, offsetOf, SlidingPlaylist } from "../src/play/sliding-playlist";
import { timestamp } from "../src/play/urls";

afterEach(() => {
  cleanup();
  vi.unstubAllEnvs();
});

test.each([
  ["Europe/Berlin", "2026-03-29T01:59", ["2026-03-29T00:59Z"]],
  ["Europe/Berlin", "2026-03-29T02:30", []],
  ["Europe/Berlin", "2026-03-29T14:00", ["2026-03-29T12:00Z"]],
  ["Europe/Berlin", "2026-10-25T02:30", ["2026-10-25T00:30Z", "2026-10-25T01:30Z"]],
  ["Australia/Lord_Howe", "2026-04-05T01:45", ["2026-04-04T14:45Z", "2026-04-04T15:15Z"]],
  ["Asia/Kathmandu", "2026-01-01T05:45", ["2026-01-01T00:00Z"]],
  ["UTC", "", []],
])("in %s, %j stands for %j", (zone, value, expected) => {
  vi.stubEnv("TZ", zone);
  const times = timesOf(value);
  expect(times).toEqual(expected.map(unixTime));
  expect(times.map(fieldValue)).toEqual(times.map(() => `${value}:00`));
  expect(new Set(times.map(clockTime)).size).toBe(times.length);
});

test.each([
  ["Europe/Berlin", "2026-03-28", 23],
  ["Europe/Berlin", "2026-10-24", 25],
  // That day has no midnight.
  ["America/Santiago", "2026-09-05", 23],
])("in %s, the day after %s has %d hours on the ruler", (zone, eve, hours) => {
  vi.stubEnv("TZ", zone);
  const noon = unixTime(`${eve}T12:00Z`);
  const [from = 0, to = 0] = ticksIn({ from: noon, to: noon + 2 * DAY }, DAY).map(({ time }) => time);
  expect([(to - from) / HOUR, ticksIn({ from, to }, HOUR).length]).toEqual([hours, hours]);
});

test("the time field keeps the second of two equal times, and refuses a skipped one", () => {
  vi.stubEnv("TZ", "Europe/Berlin");
  const time = unixTime("2026-10-25T01:30Z");
  const onChange = vi.fn();
  render(<TimeField label="Start" time={time} onChange={onChange} />);
  expect(screen.getByLabelText<HTMLSelectElement>("This time occurs twice").value).toBe(String(time));
  fireEvent.input(screen.getByLabelText("Start"), { target: { value: "2026-03-29T02:30" } });
  expect([screen.getByRole("alert").textContent, onChange.mock.calls]).toEqual([
    expect.stringContaining("doesn't exist"),
    [[undefined]],
  ]);
});

test.each([
  ["2026-10-25T02:30:00+01:00", undefined, { byClock: true, origin: unixTime("2026-10-25T01:30Z"), position: 0 }],
  ["20", "r1", { id: "r1", position: 20 }],
  ["20", undefined, undefined],
  ["Tuesday", undefined, undefined],
])("a link with t=%s and the recording %s starts at %j", (time, recording, start) => {
  history.replaceState(null, "", `/?t=${time}`);
  expect(linked(recording).start).toEqual(start);
});

/** Segments of 2 s at these dates. Recordings roll over every 100 s. */
const piece = (dates: number[], credential = 0): string =>
  dates
    .flatMap((date, index) => [
      date - (dates[index - 1] ?? date) > 2 ? "#EXT-X-DISCONTINUITY" : "",
      `#EXT-X-MAP:URI="r${Math.floor(date / 100)}/init.mp4"`,
      `#EXT-X-PROGRAM-DATE-TIME:${timestamp(date)}\n#EXTINF:2.000,\n${date}.m4s?v=${credential}`,
    ])
    .join("\n");

test("pieces join without a repeat, and only a gap is a discontinuity", () => {
  const playlist = new SlidingPlaylist(97);
  playlist.append(piece([96, 98]));
  playlist.append(piece([96, 98, 100], 1));
  playlist.append(piece([100, 150], 2));
  // Retention has removed 150.
  playlist.append(`${piece([300, 302])}\n#EXT-X-ENDLIST`);
  expect(
    String(playlist)
      .match(/r\d|^\d+|DISCONTINUITY$|ENDLIST/gm)
      ?.join(" "),
  ).toBe("r0 96 98 r1 100 DISCONTINUITY 150 DISCONTINUITY r3 300 302 ENDLIST");
  expect([97, 120, 151].map((date) => dateOf(playlist.segments, offsetOf(playlist.segments, date)))).toEqual([
    97, 150, 151,
  ]);
  playlist.trim(302, 1);
  expect(String(playlist)).toContain(
    "MEDIA-SEQUENCE:4\n#EXT-X-DISCONTINUITY-SEQUENCE:1\n#EXT-X-DISCONTINUITY\n#EXT-X-MAP",
  );
});

test("hours of playback need a short playlist and one request a minute, and outlast an outage", async () => {
  let playhead = 0;
  let requests = 0;
  let longest = 0;
  vi.spyOn(performance, "now").mockImplementation(() => playhead * 1000);
  const cursor = new Cursor(
    () => playhead,
    async (from) => {
      if (playhead > 630 && playhead < 650) throw new Problem(503, "busy", "");
      if (playhead > 3 * HOUR) throw new Problem(403, "token-revoked", "");
      requests++;
      return piece(Array.from({ length: 31 }, (_, index) => 2 * (Math.floor(from / 2) + index)));
    },
  );
  for (; playhead < 3 * HOUR; playhead += 2) {
    await cursor.advance();
    longest = Math.max(longest, cursor.playlist.segments.length);
    expect(cursor.dateOfSegment(playhead / 2)).toBe(playhead);
  }
  expect(longest).toBeLessThan(110);
  expect(requests).toBe(181);
  playhead += 60;
  await expect(cursor.advance()).rejects.toMatchObject({ status: 403 });
});

test("a range is listed only after a seek's head start", async () => {
  const requests: number[] = [];
  const fetching = vi.spyOn(globalThis, "fetch").mockImplementation(async () => {
    requests.push(performance.now());
    return Response.json({ now: timestamp(DAY), spans: [], gaps: [] });
  });
  vi.useFakeTimers();
  onTestFinished(() => {
    vi.useRealTimers();
    fetching.mockRestore();
  });
  const notBefore = performance.now() + 300;
  const Listing = () => <p>{useListing("camera", { from: 0, to: HOUR }, undefined, notBefore).status}</p>;
  render(
    <QueryClientProvider client={new QueryClient()}>
      <Listing />
    </QueryClientProvider>,
  );
  await vi.advanceTimersByTimeAsync(1_000);
  expect(requests).toEqual([notBefore]);
  expect(screen.getByText("success")).toBeTruthy();
});

import { fireEvent, screen, waitFor } from "@testing-library/preact";
import { expect, test, vi } from "vitest";
import { precisePosition } from "../src/pages/clips/cut";
import { datedSegments, datesOf, positionAt } from "../src/pages/clips/dates";
import { answer, dialog, fakeServer, fill, press, RECORDING, refuse, STREAM, sent, visit } from "./site";

vi.mock("../rtc/src/whep", () => ({ watch: () => new Promise(() => undefined) }));
fakeServer();

const START = Date.parse(RECORDING.started_at) / 1000;
/** A dropout of 100 s follows the first 20 s. */
const PLAYLIST = `#EXTM3U
#EXT-X-PROGRAM-DATE-TIME:2026-01-01T10:00:00.000Z
#EXTINF:10.000,
0.m4s
#EXTINF:10.000,
1.m4s
#EXT-X-PROGRAM-DATE-TIME:2026-01-01T10:02:00.000Z
#EXTINF:40.000,
2.m4s`;
const CLIP = {
  id: "c1",
  title: "<i>Van</i> at the gate",
  from: "2026-01-01T10:00:05Z",
  to: "2026-01-01T10:02:10Z",
  expires_at: "2031-03-04T12:00:00Z",
};
const OPEN = "POST /v1/streams/hall/clips:open";
const CUT = "GET /live/hall/timeline/cut.json";

test("positions skip a dropout, and a clip ends with its recording", () => {
  const segments = datedSegments(PLAYLIST, 0);
  expect(datesOf(segments, { from: 15, to: 20 })).toEqual({ from: START + 15, to: START + 20 });
  expect(datesOf(segments, { from: 20, to: 99 })).toEqual({ from: START + 120, to: START + 160 });
  expect(datesOf(segments, { from: 60, to: 70 })).toBeUndefined();
  expect([-1, 8, 50, 130].map((offset) => positionAt(segments, START + offset))).toEqual([0, 8, 20, 30]);
  expect([8.333, 59.97].map(precisePosition)).toEqual(["0:08.3", "1:00.0"]);
});

test("a clip link plays with its own URLs, and asks nothing about the stream", async () => {
  const query = `?v=sealed&from=${CLIP.from}&to=${CLIP.to}`;
  answer(OPEN, { ...CLIP, hls: `/live/hall/timeline.m3u8${query}`, mp4: `/live/hall/timeline.mp4${query}` });
  answer("GET /live/hall/timeline.m3u8", () => new Response(PLAYLIST));
  await visit("/watch/hall?clip=secret");
  await screen.findByRole("heading", { name: CLIP.title });
  screen.getByText(/This link expires on Mar \d, 2031/);
  expect(screen.getByText("Download clip").getAttribute("href")).toBe(`/live/hall/timeline.mp4${query}`);
  await waitFor(() => expect(sent("GET /live/hall/timeline.m3u8")[0]?.query.get("v")).toBe("sealed"));
  const toControl = sent().filter(({ route }) => route.includes("/v1/streams"));
  expect(toControl).toMatchObject([{ route: OPEN, body: { code: "secret" }, signedIn: false }]);
});

test("a link that is revoked after the page opened is shown as invalid", async () => {
  answer(OPEN, () =>
    sent(OPEN).length > 1 ? refuse(403, "link-invalid") : { ...CLIP, hls: "/live/hall/timeline.m3u8" },
  );
  answer("GET /live/hall/timeline.m3u8", () => refuse(401, "token-invalid"));
  await visit("/watch/hall?clip=secret", "stranger");
  await screen.findByRole("heading", { name: "This clip link doesn't work" });
  expect(document.querySelector("video")).toBeNull();
});

async function selectPart(): Promise<void> {
  answer(`GET /v1/streams/hall/recordings/${RECORDING.id}`, RECORDING);
  answer(`GET /live/hall/${RECORDING.id}.m3u8`, () => new Response(PLAYLIST));
  await visit(`/watch/hall/${RECORDING.id}`);
  await press("Clip");
  await fill("Start", "0:05");
  await fill("End", "0:30");
}

test("a manager sees the real cut, then shares and revokes the clip", async () => {
  answer(CUT, { from_ms: (START + 8.3) * 1000, to_ms: (START + 130) * 1000, exact: false });
  answer("POST /v1/streams/hall/clips", { ...CLIP, url: "https://example.com/watch/hall?clip=secret" });
  answer("DELETE /v1/streams/hall/clips/c1", {});
  await selectPart();
  await press("Share clip");
  await screen.findByText("Viewers get 0:08.3 to 0:30.0.");
  expect(sent(CUT)[0]?.query.get("token")).toBe("preview");
  answer("GET /v1/streams/hall/clips", { items: [CLIP] });
  await fill("Expires after", "3600");
  fireEvent.submit(document.querySelector("dialog form") as HTMLFormElement);
  await screen.findByText("https://example.com/watch/hall?clip=secret");
  expect(sent("POST /v1/streams/hall/clips")[0]?.body).toEqual({
    from: "2026-01-01T10:00:05.000Z",
    to: "2026-01-01T10:02:10.000Z",
    title: RECORDING.title,
    ttl_seconds: 3600,
  });
  await screen.findByText(CLIP.title);
  await waitFor(() => expect(screen.getByLabelText<HTMLButtonElement>(`Revoke ${CLIP.title}`).disabled).toBe(false));
  await press(`Revoke ${CLIP.title}`);
  await waitFor(() => expect(screen.queryByText(/clip=secret/)).toBeNull());
});

test("a part of which viewers would get nothing cannot be shared", async () => {
  answer(CUT, () => refuse(404, "range-empty"));
  await selectPart();
  await press("Share clip");
  await (await dialog()).findByText(/Viewers would get nothing/);
  expect(screen.queryByText("Create clip link")).toBeNull();
});

test.each([
  ["private", true],
  ["public", false],
])("a link to a time of a %s stream has a warning: %s", async (visibility, warns) => {
  answer("GET /v1/streams/hall", { ...STREAM, visibility });
  answer("GET /v1/streams/hall/recordings", { items: [RECORDING] });
  await visit("/watch/hall?t");
  await press("Link to this time");
  expect(screen.queryByText(/only for people who already have access/) !== null).toBe(warns);
});

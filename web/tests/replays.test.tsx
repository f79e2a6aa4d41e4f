import { fireEvent, screen, waitFor } from "@testing-library/preact";
import { expect, test, vi } from "vitest";
import { queries } from "../src/api/queries";
import { answer, confirm, dialog, fakeServer, fill, press, RECORDING, type Sent, STREAM, sent, visit } from "./site";

vi.mock("../rtc/src/whep", () => ({ watch: () => new Promise(() => undefined) }));
fakeServer();

const LIST = "GET /v1/streams/hall/recordings";
const CUT = `GET /live/hall/${RECORDING.id}/cut.json`;
const PUBLISH = "PUT /v1/streams/hall/replay";
const JOIN = "POST /v1/streams/hall/tokens:join";
const REPLAY = { ...RECORDING, private: true, published_for: "audience" };
const PUBLIC = { ...STREAM, owner: "ann", can_manage: false, visibility: "public", recordings_version: "1" };

async function trim(exact: boolean): Promise<void> {
  answer(`${LIST}/${RECORDING.id}`, { ...RECORDING, draft: true });
  answer(`${LIST}/${RECORDING.id}/parts`, { items: [{ ...RECORDING, draft: true }] });
  answer(CUT, { from_ms: 8_333, to_ms: 60_000, exact });
  answer(PUBLISH, {});
  await visit(`/watch/hall/${RECORDING.id}`);
  await fill("Starts at", "0:05");
}

test("an inexact trim is shown before it is published", async () => {
  await trim(false);
  await press("Publish replay");
  (await dialog()).getByText("Viewers get 0:08.3 to 1:00.0.");
  expect(String(sent(CUT)[0]?.query)).toBe("from=5&token=preview");
  expect(sent(PUBLISH)).toEqual([]);
  await confirm("Publish replay");
  await waitFor(() => expect(sent(PUBLISH)[0]?.body).toMatchObject({ from_ms: 5_000, published_for: "audience" }));
});

test("an exact trim is published at once, for whom it was chosen", async () => {
  await trim(true);
  fireEvent.click(screen.getByLabelText(/^Everyone who can watch/));
  await press("Publish replay");
  await waitFor(() => expect(sent(PUBLISH)[0]?.body).toMatchObject({ published_for: "everyone" }));
});

test("a trim that starts after a break is relative to its recording", async () => {
  const first = { ...RECORDING, draft: true };
  const second = { ...first, id: "b".repeat(32), started_at: "2026-01-01T10:10:00Z" };
  answer(`${LIST}/${first.id}`, first);
  answer(`${LIST}/${first.id}/parts`, { items: [first, second] });
  answer(`GET /live/hall/${second.id}/cut.json`, { from_ms: 5_000, to_ms: 60_000, exact: true });
  answer(PUBLISH, {});
  await visit(`/watch/hall?replay=${first.id}`);
  await fill("Starts at", "1:05");
  await press("Publish replay");
  await waitFor(() => expect(sent(PUBLISH)[0]?.body).toMatchObject({ recording: second.id, from_ms: 5_000 }));
});

test.each([
  [RECORDING.id, "DELETE /v1/streams/hall/replay", /becomes a draft/],
  ["another", `PATCH /v1/streams/hall/recordings/${RECORDING.id}`, /becomes a private recording/],
])("while the page offers %s, a replay has a badge and is withdrawn by %s", async (replay, route, effect) => {
  answer("GET /v1/streams/hall", { ...STREAM, replay });
  answer(LIST, { items: [REPLAY, { ...RECORDING, id: "plain" }] });
  answer(route, {});
  await visit("/streams/hall/recordings");
  await screen.findByText("Replay");
  expect(screen.queryByText("Make private")).toBeNull();
  await press("Withdraw");
  (await dialog()).getByText(effect);
  expect(sent(route)).toEqual([]);
  await confirm("Withdraw");
  await waitFor(() => expect(sent(route)).toHaveLength(1));
});

test.each([
  ["on the first page", [REPLAY]],
  ["on a later page", []],
])("a member keeps the audience's replay of a public stream that is listed %s", async (_, items) => {
  const isMember = ({ signedIn, query }: Sent) => signedIn || query.get("token") === "member";
  answer("GET /v1/streams/hall", (request) => ({ ...PUBLIC, ...(isMember(request) && { replay: REPLAY.id }) }));
  answer(LIST, (request) => ({ items: isMember(request) ? items : [] }));
  answer(`${LIST}/${REPLAY.id}`, REPLAY);
  answer(JOIN, { token: "member" });
  await visit("/watch/hall");
  await waitFor(() => expect(sent(JOIN)).toHaveLength(1));
  await queries.refetchQueries({ queryKey: ["stream", "hall"] });
  expect(sent("GET /v1/streams/hall").at(-1)?.query.get("token")).toBe("member");
  fireEvent.click(await screen.findByText("Watch the replay"));
  await waitFor(() => expect(sent(`GET /live/hall/${REPLAY.id}.m3u8`)[0]?.query.get("token")).toBe("member"));
});

test("a replay for everyone needs no token, so its viewers stay anonymous", async () => {
  answer("GET /v1/streams/hall", { ...PUBLIC, replay: RECORDING.id });
  answer(LIST, { items: [{ ...RECORDING, published_for: "everyone" }] });
  await visit("/watch/hall");
  await screen.findByText(RECORDING.title);
  expect(sent(JOIN)).toEqual([]);
});

test("turning review off warns that it opens the drafts", async () => {
  answer("GET /v1/streams/hall", { ...STREAM, review_recordings: true });
  await visit("/streams/hall/settings");
  const review = await screen.findByLabelText(/^Keep recordings as drafts/);
  expect(screen.queryByText(/opens the drafts/)).toBeNull();
  fireEvent.click(review);
  await screen.findByText(/opens the drafts/);
});

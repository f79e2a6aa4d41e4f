import { fireEvent, screen, waitFor, within } from "@testing-library/preact";
import { beforeEach, expect, test, vi } from "vitest";
import type { Stream, StreamHealth } from "../src/api/schema";
import { forCamera } from "../src/pages/cameras/advice";
import { fitTiles } from "../src/pages/cameras/fit";
import { isCamera } from "../src/pages/cameras/kind";
import { networkOf } from "../src/pages/cameras/network";
import { answer, confirm, fakeServer, fill, press, RECORDING, refuse, STREAM, sent, visit } from "./site";

vi.mock("../src/ui/visible", () => ({ useVisible: () => true }));
fakeServer();

const LIVE = { since: "2026-01-01T10:00:00Z", protocol: "rtmp", viewers: 0, epoch: 1 };
const SOURCE = { server: "rtsp://camera.example", state: "live", mode: "always", role: "primary" } as const;
const GATE = { ...STREAM, id: "gate", title: "Gate <b>", live: LIVE, record: true };
const YARD = { ...GATE, id: "yard", title: "Yard" };

function serve(...cameras: { id: string }[]): void {
  answer("GET /v1/streams", ({ query }) => ({ items: query.get("owner") === "me" ? [STREAM, ...cameras] : [] }));
  answer("GET /v1/sources", { items: cameras.map(({ id }) => ({ ...SOURCE, stream: id })) });
  for (const camera of cameras) {
    const path = `/v1/streams/${camera.id}`;
    answer(`GET ${path}`, camera);
    answer(`GET ${path}/source`, SOURCE);
    answer(`GET ${path}/recordings`, { items: [] });
    answer(`GET ${path}/retention`, { default_days: 7, stored_bytes: 0, kept_bytes: 0, bytes_per_day: 0 });
    answer(`PUT ${path}/retention`, {});
  }
}
beforeEach(() => serve(GATE, YARD));
const retentions = (id: string): unknown[] => sent(`PUT /v1/streams/${id}/retention`).map(({ body }) => body);

test("programmes, backups and events are not cameras", () => {
  const stream = STREAM as Stream;
  expect(isCamera({ stream, source: SOURCE })).toBe(true);
  for (const source of [null, {}, { ...SOURCE, role: "backup" as const }, { server: SOURCE.server, backup: true }])
    expect(isCamera({ stream, source })).toBe(false);
  for (const event of [
    { starts_at: LIVE.since },
    { duration_minutes: 45 },
    { summary: "Results" },
    { replay: RECORDING.id },
  ])
    expect(isCamera({ stream: { ...stream, ...event }, source: SOURCE })).toBe(false);
});

test.each([
  [1, 1, 600],
  [4, 2, 296],
  [7, 4, 296],
  [200, 7, 126],
])("a wall of %i has %i columns", (count, columns, rowHeight) => {
  expect(fitTiles(count, { width: 1248, height: 600 })).toEqual({ columns, rowHeight });
});

test.each([
  ["192.168.7.20", "192.168.7.0/24"],
  ["127.0.0.1", "127.0.0.1/32"],
  ["[fd00::7]", "fd00::7/128"],
  ["gate.lan", undefined],
])("the network to allow for %s is %s", (host, network) => {
  expect(networkOf(host)).toBe(network);
});

test("G.711 is a fault only if it is not converted, and the advice is for a camera", () => {
  const warnings = [{ code: "unsupported_audio_codec", severity: "warning", message: "G.711", remedy: "In OBS" }];
  const health = { status: "warning", warnings } as StreamHealth;
  expect(forCamera({ ...health, transcoding: { audio: true } }).status).toBe("good");
  expect(forCamera(health)).toMatchObject({
    status: "warning",
    warnings: [{ remedy: "Choose AAC in the camera's audio settings." }],
  });
});

test.each([
  ["Recording", {}, "recording"],
  ["Not recording", {}, "ready"],
  ["Not recording", { rehearsal: true }, "recording"],
  ["Not recording", { live: undefined }, "recording"],
  ["Recording off", { record: false }, "ready"],
  ["Records while watched", { live: undefined, on_demand: true }, "ready"],
])("the list says %s for %o", async (label, change, state) => {
  serve({ ...GATE, ...change });
  answer("GET /v1/streams/gate/recordings", { items: [{ ...RECORDING, state }] });
  await visit("/cameras/list");
  await screen.findByText(label);
  await screen.findByText("Keeps 7 days");
  expect(screen.queryByText(STREAM.title)).toBeNull();
});

test.each([
  ["user", false, 0],
  ["user", true, 2],
  ["admin", false, 2],
] as const)(
  "with the role %s and SOURCES_FOR_USERS=%s there are %i ways to add",
  async (role, sources_for_users, count) => {
    answer("GET /v1/site", { name: "Keystone", sources_for_users });
    await visit("/wall", role);
    await screen.findByText(GATE.title);
    expect(screen.queryAllByRole("button", { name: /Add camera|Import cameras/ })).toHaveLength(count);
  },
);

test.each(["/", "/streams"])("%s leads to the cameras instead of listing them", async (path) => {
  await visit(path);
  await screen.findByText("2 of 2 connected");
  expect(screen.queryByText(/Yard|No live streams/)).toBeNull();
});

test("retention skips cameras that the search hides", async () => {
  await visit("/cameras/list");
  fireEvent.click(await screen.findByLabelText("Select all"));
  await fill("Search", "yard");
  await press("Change retention");
  await fill("Days to keep", "3");
  await confirm("Save");
  await waitFor(() => expect(retentions("yard")).toEqual([{ days: 3 }]));
  expect(retentions("gate")).toEqual([]);
});

test("a retention that cannot be saved names its camera", async () => {
  answer("PUT /v1/streams/gate/retention", () => refuse(500, "internal"));
  await visit("/cameras/list", "admin");
  fireEvent.click(await screen.findByRole("checkbox", { name: /Gate/i }));
  await press("Change retention");
  await fill("Days to keep", "14");
  await press("Save");
  await screen.findByText(/saved for 0 of 1 cameras. It failed for “Gate <b>”/);
});

test("an import takes its retention along, and overwrites none afterwards", async () => {
  const rows = [
    { line: 2, title: "Gate", stream: "gate", outcome: "exists" },
    { line: 3, title: "Yard", stream: "yard", outcome: "new" },
  ];
  answer("POST /v1/sources:import", { rows, ignored_columns: [] });
  await visit("/cameras/list", "admin");
  await press("Import cameras");
  fireEvent.change(await screen.findByLabelText("CSV file"), { target: { files: [new File(["name,url"], "a.csv")] } });
  await fill("Days to keep", "14");
  await press("Add 1 camera");
  await waitFor(() => expect(screen.queryByRole("dialog")).toBeNull());
  expect(sent("POST /v1/sources:import").at(-1)?.query.get("retention_days")).toBe("14");
  expect(retentions("yard")).toEqual([]);
  expect(retentions("gate")).toEqual([]);
});

test("a camera's page has no broadcast's tabs, and says that it should record", async () => {
  // On demand, so that no player starts: there is no WebRTC here.
  answer("GET /v1/streams/gate", { ...GATE, on_demand: true });
  await visit("/streams/gate");
  await screen.findByRole("button", { name: "Show preview" });
  await screen.findByText("This camera should be recording, but it is not.");
  const tabs = within(screen.getByRole("navigation", { name: "This stream" })).getAllByRole("link");
  expect(tabs.map(({ textContent }) => textContent)).toEqual([
    "Overview",
    "Viewers",
    "Recordings",
    "History",
    "Settings",
  ]);
  expect(document.body.textContent).not.toMatch(/End broadcast|Rehearse|encoder|Edit connection/);
  await press("Record now");
  await waitFor(() => expect(sent("POST /v1/streams/gate/recordings")).toHaveLength(1));
});

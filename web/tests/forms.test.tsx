/** A form saves what its user has changed, and leaves alone what someone else has changed meanwhile. */
import { act, cleanup, fireEvent, screen, waitFor } from "@testing-library/preact";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { queries } from "../src/api/queries";
import fixtures from "./answers.json";
import { answer, confirm, fakeServer, fill, ME, press, RECORDING, refuse, STREAM, sent, visit } from "./site";

fakeServer();

const PATH = "/v1/streams/hall";
const people = (...users: string[]) => ({ signed_in: false, groups: [], users });
const bodies = (route: string): unknown[] => sent(route).map(({ body }) => body);
const field = (label: RegExp) => screen.findByLabelText<HTMLInputElement>(label);
const type = async (label: RegExp, value: string) => fireEvent.input(await field(label), { target: { value } });
const poll = () => act(() => queries.invalidateQueries());

let stored: Record<string, unknown>;
let revision: number;

function store(change: object): object {
  revision += 1;
  stored = { ...stored, ...change, updated_at: String(revision) };
  stored.access_version = JSON.stringify([stored.visibility, stored.audience]);
  return stored;
}

/** Returns the request's body. */
async function save(): Promise<unknown> {
  const before = sent(`PATCH ${PATH}`).length;
  await press("Save");
  await waitFor(() => expect(sent(`PATCH ${PATH}`)).toHaveLength(before + 1));
  await waitFor(() => expect(screen.queryByText("Saving…")).toBeNull());
  return bodies(`PATCH ${PATH}`).at(-1);
}

beforeEach(() => {
  revision = 0;
  stored = STREAM;
  store({ audience: people("ann@example.com", "bob@example.com") });
  answer(`GET ${PATH}`, () => stored);
  answer(`PATCH ${PATH}`, ({ body }) => {
    const { if_access_version = stored.access_version, ...change } = body as Record<string, unknown>;
    return if_access_version === stored.access_version ? store(change) : refuse(409, "access-changed");
  });
});
afterEach(() => {
  sessionStorage.clear();
  vi.useRealTimers();
});

test("a field that was saved once is not sent again", async () => {
  await visit("/streams/hall/settings");
  const if_access_version = stored.access_version;
  await type(/^People/, "ann@example.com");
  await type(/^Summary/, "Mine");
  expect(await save()).toEqual({ audience: people("ann@example.com"), summary: "Mine", if_access_version });

  store({ audience: people("cy@example.com"), summary: "Theirs" });
  await type(/^Title/, "Renamed");
  expect(await save()).toEqual({ title: "Renamed" });
  expect([(await field(/^People/)).value, (await field(/^Summary/)).value]).toEqual(["cy@example.com", "Theirs"]);
});

test("an untouched form follows the stream, and saves nothing", async () => {
  await visit("/streams/hall/settings");
  await field(/^Title/);
  store({ title: "Theirs" });
  await poll();
  await waitFor(async () => expect((await field(/^Title/)).value).toBe("Theirs"));
  await press("Save");
  await screen.findByText("Saved.");
  expect(sent(`PATCH ${PATH}`)).toEqual([]);
});

test.each([
  ["polled", poll],
  [
    "reloaded",
    async () => {
      cleanup();
      queries.clear();
      await visit("/streams/hall/settings");
      await waitFor(async () => expect((await field(/^Title/)).value).toBe("Mine"));
    },
  ],
])("an outdated change of access shows the present one, although the page has %s", async (_, refresh) => {
  await visit("/streams/hall/settings");
  await type(/^People/, "ann@example.com bob@example.com cy@example.com");
  await type(/^Title/, "Mine");
  store({ audience: people("ann@example.com") });
  await refresh();
  await save();
  await screen.findByText(/^Nothing was saved, because someone else has changed who can watch/);
  expect((await field(/^People/)).value).toBe("ann@example.com");
  await waitFor(async () => expect((await field(/^Title/)).value).toBe("Mine"));

  await type(/^People/, "ann@example.com cy@example.com");
  await save();
  expect(stored).toMatchObject({ title: "Mine", audience: people("ann@example.com", "cy@example.com") });
});

test("making a public stream private removes an audience that the form did not show", async () => {
  store({ visibility: "public" });
  await visit("/streams/hall/settings");
  await type(/^Title/, "Mine");
  expect(await save()).toEqual({ title: "Mine" });
  fireEvent.click(await field(/^Private/));
  expect(await save()).toMatchObject({ visibility: "private", audience: null });
});

test("a start that passes is kept and blocks nothing, until the user removes it", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  store({ starts_at: new Date(Date.now() + 30_000).toISOString() });
  await visit("/streams/hall/settings");
  await type(/^Title/, "Just before");
  expect(await save()).toEqual({ title: "Just before" });
  vi.setSystemTime(Date.now() + 120_000);
  await type(/^Title/, "After");
  expect(await save()).toEqual({ title: "After" });
  await type(/^Scheduled start/, "");
  expect(await save()).toEqual({ starts_at: null });
});

test("a retention limit that the user has not touched keeps its present value", async () => {
  const retention = { days: 7, max_bytes: 1e9, stored_bytes: 0, kept_bytes: 0, bytes_per_day: 0 };
  answer(`GET ${PATH}/retention`, retention);
  answer(`PUT ${PATH}/retention`, {});
  store({ record: true });
  await visit("/streams/hall/recordings");
  await press("Change retention");
  await fill("Days to keep", "7");
  await fill("Size limit in GB", "");
  answer(`GET ${PATH}/retention`, { ...retention, days: 90 });
  await confirm("Save");
  await waitFor(() => expect(bodies(`PUT ${PATH}/retention`)).toEqual([{ days: 90 }]));
});

test("so does a quota", async () => {
  const path = `/v1/users/${ME}/quota`;
  const quota = fixtures["GET /v1/auth/quota"];
  answer("GET /v1/users", { items: [fixtures["POST /v1/auth/login"].user] });
  answer(`GET ${path}`, quota);
  await visit("/admin/users", "admin");
  await press(/^Quotas/);
  await type(/Mbit/, "6.5");
  answer(`GET ${path}`, { ...quota, overrides: { restreams: 0 } });
  await confirm("Save");
  await waitFor(() => expect(bodies(`PUT ${path}`)).toEqual([{ ingest_kbps: 6500, restreams: 0 }]));
});

test("so does a source's option", async () => {
  const camera = { server: "rtsp://camera:554", mode: "always", role: "primary", state: "live", loop: false };
  answer(`GET ${PATH}/source`, camera);
  await visit("/streams/hall/settings", "admin");
  await press(/^Edit (connection|source)/);
  await type(/^Zone/, "hall");
  answer(`GET ${PATH}/source`, { ...camera, mode: "on_demand" });
  await confirm("Save");
  const expected = [{ mode: "on_demand", role: "primary", zone: "hall" }];
  await waitFor(() => expect(bodies(`PUT ${PATH}/source`)).toEqual(expected));
});

test("a new email is sent without the name", async () => {
  await visit("/account");
  await fill("Email", "new@example.com");
  const password = (await screen.findAllByLabelText<HTMLInputElement>(/^Current password/))[0] as HTMLInputElement;
  fireEvent.input(password, { target: { value: "secret" } });
  fireEvent.submit(password.form as HTMLFormElement);
  const expected = [{ email: "new@example.com", current_password: "secret" }];
  await waitFor(() => expect(bodies("PATCH /v1/auth/me")).toEqual(expected));
});

test("a replay's form follows what another manager publishes after it", async () => {
  const publish = (recording: object) => {
    answer(`GET ${PATH}/recordings/${RECORDING.id}`, { ...RECORDING, ...recording });
    answer(`GET ${PATH}/recordings/${RECORDING.id}/parts`, { items: [{ ...RECORDING, ...recording }] });
    return {};
  };
  publish({ draft: true });
  answer(`PUT ${PATH}/replay`, () => publish({ published_for: "everyone" }));
  await visit(`/watch/hall/${RECORDING.id}`);
  fireEvent.click(await field(/^Everyone who can watch/));
  await press("Publish replay");
  await screen.findByRole("button", { name: /^Withdraw/ });
  publish({ published_for: "audience", trim: { from_ms: 9_000 } });
  await poll();
  await waitFor(async () => expect((await field(/^Starts at/)).value).toBe("0:09"));
  expect((await field(/^Everyone who can watch/)).checked).toBe(false);
});

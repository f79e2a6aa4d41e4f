import { QueryClientProvider } from "@tanstack/preact-query";
import { cleanup, fireEvent, render, screen, waitFor, within } from "@testing-library/preact";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { client } from "../src/api/keystone";
import { queries } from "../src/api/queries";
import type { Broadcast } from "../src/api/schema";
import { App } from "../src/app";
import { withHistory } from "../src/pages/admin/events";
import { loadSite } from "../src/ui/site";
import fixtures from "./answers.json";

const LOGIN = fixtures["POST /v1/auth/login"];
const BROADCASTS = fixtures["GET /v1/streams/cam1/broadcasts"];
const RECORDING = { ...fixtures["GET /v1/streams/cam1/recordings"].items[0], id: "r1", state: "ready" };

let responses: Record<string, unknown>;
/** Request bodies by method and path. */
let requests: Map<string, unknown>;

beforeEach(() => {
  queries.clear();
  requests = new Map();
  responses = { ...fixtures, "GET /v1/site": { name: "Keystone", recordings: true, company_login: true } };
  vi.stubGlobal("fetch", async (request: Request) => {
    const route = `${request.method} ${new URL(request.url).pathname.replace("/api", "")}`;
    requests.set(route, JSON.parse((await request.text()) || "null"));
    const response = responses[route];
    if (response === undefined) throw new TypeError(`no response for ${route}`);
    return response instanceof Response ? response : Response.json(response);
  });
});
afterEach(cleanup);

async function visit(path: string, user = {}): Promise<void> {
  responses["POST /v1/auth/login"] = { ...LOGIN, user: { ...LOGIN.user, ...user } };
  await Promise.all([client.login("ada@example.com", "x"), loadSite()]);
  history.replaceState(null, "", path);
  render(
    <QueryClientProvider client={queries}>
      <App />
    </QueryClientProvider>,
  );
}
async function openDialog(name: string | RegExp) {
  fireEvent.click(await screen.findByRole("button", { name }));
  return within(await screen.findByRole("dialog"));
}
const fill = (field: HTMLElement, value: string) => fireEvent.input(field, { target: { value } });
const submit = () => fireEvent.submit(document.querySelector("dialog form") as HTMLFormElement);
const sent = (route: string, body: unknown) => waitFor(() => expect(requests.get(route)).toEqual(body));

test("the control room shows health and recording state, and previews with a preview token", async () => {
  await visit("/streams/cam1");
  await screen.findByText("Turn off B-frames.");
  screen.getByText("H.264 High · 1280 × 720 · 30 fps · 2.5 Mbit/s");
  screen.getByText("AAC · 44.1 kHz · stereo · 160 kbit/s");
  await screen.findByText("Stop recording");
  await sent("POST /v1/streams/cam1/tokens", expect.objectContaining({ action: "play", preview: true }));
});

test("End broadcast disconnects the publisher after a confirmation", async () => {
  await visit("/streams/cam1");
  const dialog = await openDialog("End broadcast");
  expect(requests.has("POST /v1/streams/cam1:end")).toBe(false);
  fireEvent.click(dialog.getByText("End broadcast"));
  await sent("POST /v1/streams/cam1:end", null);
});

const RECONNECTING = {
  ...fixtures["GET /v1/streams/cam1"],
  live: undefined,
  reconnecting: { since: "2999-01-01T00:00:00Z", until: "2999-01-01T00:00:20Z" },
};

test.each(["/streams/cam1", "/streams/cam1/live"])("%s shows a dropout and can end the broadcast", async (path) => {
  responses["GET /v1/streams/cam1"] = RECONNECTING;
  await visit(path);
  await screen.findByText(/The broadcast ends in 20 s/);
  expect(screen.queryByText("Offline")).toBeNull();
  fireEvent.click((await openDialog("End broadcast")).getByText("End broadcast"));
  await sent("POST /v1/streams/cam1:end", null);
});

test.each(["/streams", "/admin/streams"])("%s lists a stream as reconnecting", async (path) => {
  responses["GET /v1/streams"] = { items: [RECONNECTING] };
  await visit(path);
  await screen.findByText("Reconnecting…", { selector: ".lamp" });
});

test.each([
  ["ready", "Ready"],
  ["silent", "No signal"],
])("the control room names the encoder on air, and a %s standby", async (state, text) => {
  const route = "GET /v1/streams/cam1/health";
  responses[route] = {
    ...fixtures[route],
    active_encoder: "backup",
    standby: { encoder: "primary", state, protocol: "rtmp" },
  };
  await visit("/streams/cam1");
  await screen.findByText(/^Backup encoder/, { selector: "[data-encoder=active]" });
  within(screen.getByText("Primary encoder · RTMP", { selector: "[data-encoder=standby]" })).getByText(text);
});

test("the incoming bitrate is shown before the history has a sample", async () => {
  responses["GET /v1/streams/cam1/history"] = { items: [] };
  await visit("/streams/cam1");
  await within((await screen.findByText("Incoming bitrate")).parentElement as HTMLElement).findByText("2.7 Mbit/s");
});

test.each([
  ["OBS (WHIP)", "https://live.example/rtc/v1/whip/cam1?backup=1"],
  ["OBS (RTMP)", "rtmp://live.example/live?backup=1"],
  ["ffmpeg", "rtmp://live.example/live/YOUR_STREAM_KEY?backup=1"],
  ["SRT", "srt://live.example:10080?streamid=%23!::r=live/cam1,m=publish,token=YOUR_STREAM_KEY,backup=1"],
  ["SRT", "#!::r=live/cam1,m=publish,token=YOUR_STREAM_KEY,backup=1"],
])("the backup settings for %s are %j", async (name, text) => {
  await visit("/streams/cam1/encoder");
  fireEvent.click(await screen.findByRole("radio", { name }));
  await screen.findByText(text);
});

const PASSPHRASE = "/v1/streams/cam1/srt-passphrase";

test.each([
  ["", {}, "generated-passphrase"],
  [" my-own-passphrase ", { passphrase: "my-own-passphrase" }, "my-own-passphrase"],
])("entering the SRT passphrase %j sends %j, and the result is shown", async (typed, body, passphrase) => {
  responses[`PUT ${PASSPHRASE}`] = { passphrase };
  await visit("/streams/cam1/encoder");
  fireEvent.click(await screen.findByRole("radio", { name: "SRT" }));
  const dialog = await openDialog("Set passphrase");
  fill(dialog.getByLabelText(/^Passphrase/), typed);
  await dialog.findByRole("button", { name: typed ? "Save" : "Generate" });
  submit();
  await sent(`PUT ${PASSPHRASE}`, body);
  await screen.findByRole("button", { name: "Show Passphrase" });
  expect(document.body.textContent).not.toContain(passphrase);
  for (const button of screen.getAllByRole("button", { name: /^Show / })) fireEvent.click(button);
  screen.getByText(passphrase);
  screen.getByText(`srt://live.example:10080?streamid=YOUR_STREAM_KEY&passphrase=${passphrase}`);
});

test("the SRT passphrase is removed after a confirmation", async () => {
  const route = "GET /v1/streams/cam1/ingest";
  responses[route] = { ...fixtures[route], srt_passphrase_set: true };
  responses[`DELETE ${PASSPHRASE}`] = new Response(null, { status: 204 });
  await visit("/streams/cam1/encoder");
  fireEvent.click(await screen.findByRole("radio", { name: "SRT" }));
  const dialog = await openDialog("Remove passphrase");
  expect(requests.has(`DELETE ${PASSPHRASE}`)).toBe(false);
  fireEvent.click(dialog.getByRole("button", { name: "Remove passphrase" }));
  await screen.findByText("Not set");
  expect(screen.queryByText(/&passphrase=/)).toBeNull();
});

test("the control room shows an SRT publisher's connection", async () => {
  const route = "GET /v1/streams/cam1/health";
  const packets = { packets_received: 990, packets_lost: 50, packets_retransmitted: 44, packets_dropped: 10 };
  responses[route] = { ...fixtures[route], srt: { rtt_ms: 40.2, latency_ms: 120, encrypted: true, ...packets } };
  await visit("/streams/cam1");
  const values = (await screen.findByText("SRT connection")).parentElement?.querySelectorAll("dd") ?? [];
  const expected = ["Encrypted", "40 ms", "120 ms", "50 · 5%", "44", "10 · 1%"];
  expect([...values].map((value) => value.textContent)).toEqual(expected);
});

test("End broadcast can revoke the key that the encoder uses", async () => {
  const key = (id: string, in_use: boolean) => ({ id, in_use, name: id, created_at: "2026-01-01T00:00:00Z" });
  responses["GET /v1/streams/cam1/keys"] = { items: [key("spare", false), key("obs", true)] };
  await visit("/streams/cam1");
  const dialog = await openDialog("End broadcast");
  fireEvent.click(await dialog.findByRole("checkbox"));
  fireEvent.click(dialog.getByText("End broadcast"));
  await sent("DELETE /v1/streams/cam1/keys/obs", null);
});

test.each([
  [" new-key ", { name: "Main", stream_key: "new-key" }],
  ["", { name: "Main" }],
])("a failing restream shows its error, and saving the key %j sends %j", async (key, body) => {
  const output = { id: "o1", name: "Twitch", url: "rtmp://host.test/app", state: "failed", error: "wrong key" };
  responses["GET /v1/streams/cam1/outputs"] = { items: [output] };
  await visit("/streams/cam1");
  await screen.findByText("Wrong key.");
  const dialog = await openDialog("Edit Twitch");
  fill(dialog.getByLabelText("Name"), "Main");
  fill(dialog.getByLabelText(/Stream key/), key);
  submit();
  await sent("PATCH /v1/streams/cam1/outputs/o1", body);
});

test("a browser without H.264 may go live with VP8", async () => {
  vi.stubGlobal("RTCRtpSender", { getCapabilities: () => ({ codecs: [{ mimeType: "video/VP8" }] }) });
  await visit("/streams/cam2/live");
  await screen.findByText(/so it sends VP8/);
  screen.getByText("Use the camera");
  expect(screen.getByRole<HTMLInputElement>("checkbox", { name: /Simulcast/ }).checked).toBe(false);
});

test("a browser without H.264 and VP8 is told before it opens the camera", async () => {
  vi.stubGlobal("RTCRtpSender", { getCapabilities: () => ({ codecs: [{ mimeType: "video/AV1" }] }) });
  await visit("/streams/cam2/live");
  await screen.findByText(/OpenH264/);
  expect(screen.queryByText("Use the camera")).toBeNull();
});

test("a private recording downloads with a token and can be published", async () => {
  responses["GET /v1/streams/cam1/recordings"] = { items: [{ ...RECORDING, private: true }] };
  await visit("/streams/cam1/recordings");
  expect((await screen.findByText("Download")).getAttribute("href")).toContain("?token=");
  fireEvent.click((await openDialog("Publish")).getByText("Publish"));
  await sent("PATCH /v1/streams/cam1/recordings/r1", { private: false });
});

test("a failed recording gives the reason and can only be deleted", async () => {
  responses["GET /v1/streams/cam1/recordings"] = { items: [{ ...RECORDING, state: "failed", problem: "no_media" }] };
  await visit("/streams/cam1/recordings");
  const row = (await screen.findByText("No playable video or audio was received.")).closest("li") as HTMLElement;
  expect([...row.querySelectorAll("a, button")].map(({ textContent }) => textContent)).toEqual(["Delete"]);
});

test("the ladder is the default, a selection or empty", async () => {
  responses["GET /v1/site"] = { name: "Keystone", default_ladder: ["480p"] };
  await visit("/streams/cam1/settings");
  const save = async (name: string, ladder: unknown) => {
    responses["PATCH /v1/streams/cam1"] = { ...fixtures["GET /v1/streams/cam1"], ladder };
    const box = await screen.findByRole<HTMLInputElement>("checkbox", { name });
    fireEvent.click(box);
    fireEvent.submit(box.form as HTMLFormElement);
    await sent("PATCH /v1/streams/cam1", { ladder });
    await waitFor(() => expect(box.isConnected).toBe(false));
  };
  await save("240p", ["480p", "240p"]);
  await save("Use the default (480p)", null);
  await save("480p", []);
});

test("usage names the quota that stopped a broadcast", async () => {
  const exceeded = { quota: "ingest_kbps", at: "2026-01-01T00:00:00Z" };
  responses["GET /v1/auth/quota"] = { ...fixtures["GET /v1/auth/quota"], exceeded };
  await visit("/account");
  await screen.findByText(/a broadcast was stopped by your “Ingest bitrate” limit/);
  expect(screen.getByText("2.5 GB").textContent).toBe("2.5 GB of 10.0 GB");
});

test("quota overrides are sent in the API's units, and untouched ones are kept", async () => {
  const path = `/v1/users/${LOGIN.user.id}/quota`;
  responses["GET /v1/users"] = { items: [LOGIN.user] };
  responses[`GET ${path}`] = fixtures["GET /v1/auth/quota"];
  await visit("/admin/users");
  const dialog = await openDialog(/^Quotas/);
  fill(await dialog.findByLabelText(/Mbit/), "6.5");
  fill(dialog.getByRole("spinbutton", { name: /Restreams/ }), "0");
  fireEvent.click(within(dialog.getByRole("group", { name: "Recording storage" })).getByRole("checkbox"));
  submit();
  await sent(`PUT ${path}`, { stored_bytes: -1, live_streams: 2, ingest_kbps: 6500, restreams: 0 });
});

test("turning off two-factor authentication sends a code", async () => {
  await visit("/account", { two_factor: true });
  const dialog = await openDialog("Turn off");
  fill(dialog.getByLabelText(/Code/), "123456");
  fill(dialog.getByLabelText("Current password"), "secret");
  submit();
  await sent("DELETE /v1/auth/totp", { current_password: "secret", code: "123456" });
});

test("an SSO user confirms account deletion by signing in again", async () => {
  responses["DELETE /v1/auth/me"] = Response.json({ code: "reauthentication-needed" }, { status: 403 });
  await visit("/account", { sso: true });
  const dialog = await openDialog("Delete account");
  submit();
  await sent("DELETE /v1/auth/me", {});
  expect((await dialog.findByRole("link")).getAttribute("href")).toBe("/api/v1/auth/oidc?to=/account");
});

test("a truncated export and estimated statistics are labelled", async () => {
  const route = "GET /v1/streams/cam1/views/summary";
  responses[route] = { ...fixtures[route], views: 60_000, estimated: true };
  await visit("/streams/cam1/history");
  fireEvent.click((await screen.findByText("Ended by the streamer")).closest("summary") as HTMLElement);
  await screen.findByText(/only 50,000 of 60,000 views/);
  screen.getByText(/are estimates/);
});

test("the event list includes earlier broadcasts, without duplicates", () => {
  const broadcasts = BROADCASTS.items as Broadcast[];
  const received = {
    number: 1,
    at: Number.MAX_SAFE_INTEGER,
    name: "stream_ended",
    stream: "cam1",
    node: "n",
    says: "",
  };
  for (const news of [[], [received]])
    expect(withHistory(news, broadcasts).map(({ name }) => name)).toEqual(["stream_ended", "stream_live"]);
});

const SOURCE = "/v1/streams/cam1/source";
const CAMERA = { server: "rtsp://camera:554", mode: "always", role: "primary", state: "live", loop: false };
const problem = (status: number, code: string) => Response.json({ code }, { status });
const choose = (field: HTMLElement, value: string) => fireEvent.change(field, { target: { value } });

test("a source's address is sent as typed, and a backup always runs", async () => {
  responses[`GET ${SOURCE}`] = problem(404, "source-not-found");
  responses[`PUT ${SOURCE}`] = problem(403, "sources-restricted");
  await visit("/streams/cam1/settings");
  const dialog = await openDialog("Add source");
  const url = "rtsp://admin:p@ss#%@camera/1";
  fill(dialog.getByLabelText(/^Address/), ` ${url} `);
  choose(dialog.getByLabelText(/^When to run/), "on_demand");
  choose(dialog.getByLabelText(/^Role/), "backup");
  submit();
  await sent(`PUT ${SOURCE}`, { url, mode: "always", role: "backup" });
  expect((await dialog.findByRole("alert")).textContent).toBe(
    "Only administrators can set a source on this site. Ask one to set it for you.",
  );
});

test("a failed source says why, and editing keeps its address", async () => {
  const error = "The camera rejected the password.";
  responses[`GET ${SOURCE}`] = { ...CAMERA, state: "failed", error, zone: "hall", edge: "edge-2" };
  await visit("/streams/cam1/settings");
  await screen.findByText(error);
  screen.getByText("Always · Zone hall · Assigned to edge-2");
  const dialog = await openDialog("Edit connection");
  choose(dialog.getByLabelText(/^When to run/), "on_demand");
  submit();
  await sent(`PUT ${SOURCE}`, { mode: "on_demand", role: "primary", zone: "hall" });
});

test("recordings play in the order of selection, from an unchanged start", async () => {
  const start_at = "2026-01-01T10:00:42Z";
  responses[`GET ${SOURCE}`] = { ...CAMERA, server: undefined, recordings: ["gone"], start_at };
  responses["GET /v1/recordings"] = {
    items: [
      { ...RECORDING, title: "Monday" },
      { ...RECORDING, id: "r2", title: "Tuesday" },
      { ...RECORDING, id: "r3", title: "Today", state: "recording" },
    ],
  };
  await visit("/streams/cam1/settings");
  const dialog = await openDialog("Edit source");
  fireEvent.click(await dialog.findByLabelText(/isn't listed here/));
  submit();
  await dialog.findByText("Select at least one recording.");
  expect(dialog.queryByLabelText(/Today/)).toBeNull();
  for (const name of [/Tuesday/, /Monday/, /Loop/]) fireEvent.click(dialog.getByLabelText(name));
  submit();
  await sent(`PUT ${SOURCE}`, { recordings: ["r2", "r1"], start_at, loop: true, mode: "always", role: "primary" });
});

test("the control room plays an on-demand stream only on request", async () => {
  responses["GET /v1/streams/cam1"] = { ...fixtures["GET /v1/streams/cam1"], on_demand: true };
  await visit("/streams/cam1");
  const button = await screen.findByRole("button", { name: "Show preview" });
  expect(document.querySelector("video")).toBeNull();
  fireEvent.click(button);
  await sent("POST /v1/streams/cam1/tokens", expect.objectContaining({ preview: true }));
});

test("the slate is saved with the settings", async () => {
  await visit("/streams/cam1/settings");
  const slate = await screen.findByLabelText(/^Show a slate/);
  fireEvent.click(slate);
  fireEvent.submit((slate as HTMLInputElement).form as HTMLFormElement);
  await sent("PATCH /v1/streams/cam1", expect.objectContaining({ slate: true }));
});

test("edges show their regions once one has a region", async () => {
  const [edge] = fixtures["GET /v1/edges"].items;
  responses["GET /v1/edges"] = { items: [edge, { ...edge, id: "edge-9", region: "eu" }] };
  await visit("/admin/fleet");
  await screen.findByText("Region eu");
  screen.getByText("No region");
});

test("a stream's route lists its relays", async () => {
  const relays = [{ region: "us", edge: "edge-7", deputy: "edge-8" }];
  responses["GET /v1/streams/cam1/route"] = { ...fixtures["GET /v1/streams/cam1/route"], relays };
  await visit("/admin/streams/cam1");
  expect((await screen.findByText("Region us")).closest("li")?.textContent).toContain("edge-7 edge-8 takes over");
});

test("events name streams by title", async () => {
  responses["GET /v1/broadcasts"] = { items: [{ ...BROADCASTS.items[0], stream: "cam1", title: "Morning show" }] };
  await visit("/admin/events");
  await waitFor(() => expect(document.querySelector(".events a")?.textContent).toBe("Morning show"));
});

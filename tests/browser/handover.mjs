/** Steps of the scenario `event`: a second presenter takes over, and a camera's faults reach the administrator. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cameraOn, listedAsLive, open, PASSWORD, plays, signIn, stopBroadcast } from "./browser.mjs";
import { PROGRAM } from "./cluster.mjs";
import { look } from "./pictures.mjs";
import { addProbes, picturesIn, presenterDevices, sees, TONES } from "./slides.mjs";

const BLUE_ENCODER =
  "-v error -nostdin -re -f lavfi -i color=blue:s=320x180:r=15 -f lavfi -i sine -t 300 -c:v libx264 -preset ultrafast -g 15 -c:a aac -f flv";
const VIEWER = "noor@example.org";
const SAVE_TIMEOUT_MS = 60_000;

const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const link = (scope, name) => scope.getByRole("link", { name, exact: true });

async function confirm(page, name) {
  await button(page, name).click();
  await button(page.getByRole("dialog"), name).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

async function send(url, method, token, body) {
  const headers = { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) };
  const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
  assert(response.ok, await response.clone().text());
  return response.json();
}

/** Adds the administrator's API client, and `see`, which collects the faults of a screen in `wrong`. */
async function withTools(run) {
  const { email, password } = run.admin;
  const { access_token } = await send(`${run.base}/api/v1/auth/login`, "POST", undefined, { email, password });
  const wrong = [];
  return {
    ...run,
    wrong,
    api: (method, path, body) => send(`${run.base}/api/v1/${path}`, method, access_token, body),
    see: async (page, name) => wrong.push(...(await look(page, run.folder, `handover-${name}`))),
  };
}

export async function changeOfPresenter(run) {
  const tools = await withTools(run);
  const { api, base, browser, said, admin } = tools;
  await api("POST", "auth/register", { email: VIEWER, password: PASSWORD, display_name: "Noor" });
  const { stream, stream_key, ingest } = await api("POST", "streams", {
    title: "All hands <b>Q2</b>",
    record: true,
    rehearsal: true,
    audience: { users: [VIEWER] },
    starts_at: new Date(Date.now() + 5_000).toISOString(),
  });
  const host = await open(browser, said, { permissions: ["camera", "microphone"] });
  await host.addInitScript(presenterDevices, TONES.microphone);
  await addProbes(host);
  await signIn(host, base, admin.email, admin.password);
  await link(host, "Admin").waitFor();
  const viewer = await open(browser, said);
  await addProbes(viewer);
  await signIn(viewer, base, VIEWER, PASSWORD);
  await viewer.getByRole("button", { name: "Account of" }).waitFor();
  const say = (data) => send(`${base}/rtc/v1/cues/${stream.id}`, "POST", stream_key, { kind: "caption", data, language: "en" });
  const talk = { ...tools, host, viewer, say, ingest, id: stream.id };
  await host.goto(`${base}/streams/${stream.id}`);
  await followMail(talk, "Send invitation", "Invitation: All hands <b>Q2</b>");
  for (const part of [firstPresenter, secondPresenter, publishBoth, watchBoth]) {
    run.step(part.name);
    await part(talk);
  }
  await Promise.all([host.context().close(), viewer.context().close()]);
  assert.equal(tools.wrong.join("; "), "");
}

async function followMail({ host, viewer, smtp }, action, subject) {
  await confirm(host, action);
  const message = JSON.parse(await smtp.nextLine());
  assert.deepEqual([message.recipients, message.subject], [[VIEWER], subject]);
  await viewer.goto(/^http\S+/m.exec(message.text)[0]);
}

async function firstPresenter({ host, viewer, say, api, id }) {
  await cameraOn(host);
  await button(host, "Start rehearsing").click();
  await listedAsLive(host).waitFor();
  await button(host, "Stop").click();
  await button(host, "Stop rehearsing").click();
  await host.locator(".stage .lamp", { hasText: "Preview" }).waitFor();
  await confirm(host, "Go live");
  await sees(viewer, "green");
  await plays(viewer, 100);
  await say("Welcome, everybody");
  await plays(viewer, 60);
  await stopBroadcast(host);
  await button(host, "Turn off").click();
  await link(host, "Overview").click();
  await link(host, "Trim and publish").waitFor({ timeout: SAVE_TIMEOUT_MS });
  assert((await api("GET", `streams/${id}`)).event_ended_at);
}

async function secondPresenter({ host, viewer, say, start, ingest, step, base, id }) {
  const encoder = start("ffmpeg", ...BLUE_ENCODER.split(" "), ingest.rtmp).child;
  await sees(viewer, "blue");
  await plays(viewer, 45);
  await say("Now the figures");
  step("the seek bar reaches the first presenter");
  await viewer.getByRole("slider", { name: "Seek" }).press("Home");
  await sees(viewer, "green");
  step("a late viewer starts with the first presenter, and plays on to the second");
  await viewer.goto(`${base}/watch/${id}`);
  await viewer.getByText("Watch from the start").click();
  await sees(viewer, "green");
  await sees(viewer, "blue");
  await confirm(host, "End broadcast");
  encoder.kill();
  await viewer.goto(`${base}/watch/${id}`);
  await viewer.getByText("The stream has ended").waitFor();
}

async function publishBoth({ host, see }) {
  await host.getByText(/\d (s|min) · 2 parts/).waitFor({ timeout: SAVE_TIMEOUT_MS });
  await link(host, "Trim and publish").click();
  await sees(host, "green");
  await host.getByLabel("Starts at").fill("0:01");
  await button(host, "Publish replay").click();
  await button(host, "Withdraw").waitFor();
  await see(host, "publish");
  await link(host, "Part 2").click();
  await link(host, "Open the whole event").waitFor();
  await see(host, "part");
}

async function watchBoth(talk) {
  const { host, viewer, see, base, id, step } = talk;
  await host.goto(`${base}/streams/${id}`);
  await followMail(talk, "Announce replay", "Replay: All hands <b>Q2</b>");
  await link(viewer, "Watch the replay").click();
  await sees(viewer, "green");
  await sees(viewer, "blue");
  step("one transcript, download and row of attendance");
  await viewer.getByRole("button", { name: "Welcome, everybody" }).click();
  await sees(viewer, "green");
  await viewer.getByRole("button", { name: "Now the figures" }).click();
  await sees(viewer, "blue");
  await see(viewer, "replay");
  const mp4 = await link(viewer, "Download").evaluate(({ href }) => href);
  await Promise.all([viewer.waitForResponse(/\/attendance$/), link(viewer, "Go to stream").click()]);
  await see(host, "overview");
  await link(host, "Attendance").click();
  assert.equal(await host.locator('[data-figure="people"]').textContent(), "1");
  await see(host, "attendance");
  await link(host, "History").click();
  await host.locator(".broadcast .tag", { hasText: "Rehearsal" }).waitFor();
  await see(host, "history");
  assert.deepEqual(await picturesIn(mp4), ["green green", "blue blue"]);
}

export async function problems(run) {
  const { api, see, wrong, operator, base, data } = await withTools(run);
  const { stream } = await api("POST", "streams", { title: "Gate <i>north</i>", record: true, rehearsal: true });
  // This cluster's edges refuse loopback, so the camera fails without any connection.
  await api("PUT", `streams/${stream.id}/source`, { url: `rtsp://${new URL(base).host}/gate` });
  await operator.goto(`${base}/admin`);
  for (const tag of ["Not recording", "Source failing"]) await link(operator.locator(".problems li", { hasText: tag }), stream.title).waitFor();
  await see(operator, "problems");
  const listed = (await api("GET", "problems")).items.filter((problem) => problem.stream);
  assert.equal(listed.length, 2);
  for (const command of ["status", "doctor"]) {
    const { stdout } = spawnSync(PROGRAM, [command, "--data", data], { encoding: "utf8" });
    for (const { detail } of listed) assert(stdout.includes(detail), `${command} lacks: ${detail}`);
  }
  await link(operator.locator(".tabs"), "Streams").click();
  await operator.getByRole("row", { name: /Gate.*Source failing/ }).waitFor();
  await see(operator, "streams");
  assert.equal(wrong.join("; "), "");
}

/** Clip links and trims on a cluster without a transcoder, where cuts move to the next keyframe. Needs ffmpeg. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { open } from "./browser.mjs";
import { pattern } from "./pattern.mjs";
import { violations } from "./pictures.mjs";
import { near, PHONE, prepare, press, shows } from "./player.mjs";

/**
 * @typedef {import("playwright-core").Page} Page
 * @typedef {import("./fixtures.mjs").Run} Run
 */

const TITLE = "Van at the <b>gate</b>";
const ROLLOVER_S = 6;
const RECORDED_S = 16;
const RECORDING_TIMEOUT_MS = 90_000;

const button = (scope, name) => scope.getByRole("button", { name, exact: true });
/** @type {(page: Page, ms: number) => Promise<string>} The value of a `datetime-local` input in the page's zone. */
const fieldValue = (page, ms) =>
  page.evaluate((time) => new Date(time).toLocaleString("sv").replace(" ", "T").replace(/:00$/, ""), ms);

/** @type {(tools: import("./fixtures.mjs").Tools) => Promise<void>} */
export async function clips(tools) {
  const settings = { RECORDING_ROLLOVER_SECONDS: String(ROLLOVER_S), EDGE_TRANSCODE_CORES: "off" };
  const cluster = await tools.startCluster([], settings);
  const run = { ...tools, ...cluster };
  const { id, owner, publish, end } = await prepare(run);
  publish(pattern(60, "-g 50"));
  const { recording, from } = await recorded(run, owner, id);
  await end();
  await owner.goto(`${run.base}/streams/${id}/settings`);
  await owner.getByRole("radio", { name: /^Private/ }).check();
  await button(owner, "Save").click();
  await owner.getByText("Saved.", { exact: true }).waitFor();
  await fromTimeline(run, owner, id, Date.parse(from));
  await fromRecording(run, owner, id, recording);
}

/** @type {(run: Run, owner: Page, id: string) => Promise<{ recording: string, from: string }>} Waits for enough media, and returns its first span. */
async function recorded({ base, step }, owner, id) {
  step("the stream is recorded");
  await owner.goto(`${base}/streams/${id}/recordings`);
  const finished = owner
    .locator("li.recording", { hasText: /· \d+ s ·/ })
    .filter({ hasNot: owner.locator(".tag.good") });
  await finished.nth(Math.ceil(RECORDED_S / ROLLOVER_S) - 1).waitFor({ timeout: RECORDING_TIMEOUT_MS });
  const { spans } = await (await fetch(`${base}/api/v1/streams/${id}/timeline`)).json();
  return spans[0];
}

/** @type {(run: Run, owner: Page, id: string, start: number) => Promise<void>} */
async function fromTimeline({ base, browser, said, step, shot }, owner, id, start) {
  step("a link to a time of a private stream comes with a warning");
  await owner.goto(`${base}/watch/${id}?t`);
  await button(owner, "Link to this time").click();
  await owner.getByText("only for people who already have access").waitFor();

  step("the owner shares a clip that spans recordings");
  await button(owner, "Clip").click();
  await owner.getByLabel("Start", { exact: true }).fill(await fieldValue(owner, start + 3_500));
  await owner.getByLabel("End", { exact: true }).fill(await fieldValue(owner, start + 14_000));
  await button(owner, "Share clip").waitFor();
  await shot(owner, "clip-selection");
  await button(owner, "Share clip").click();
  await owner.getByText(/^Viewers get /).waitFor();
  await owner.getByLabel("Title").fill(TITLE);
  await shot(owner, "clip-share");
  await button(owner, "Create clip link").click();
  const link = await owner.locator("dialog code").textContent();
  await button(owner, `Revoke ${TITLE}`).waitFor();
  await shot(owner, "clip-link");
  assert.deepEqual(await violations(owner), []);

  step("a stranger plays and downloads only the clip");
  const page = await open(browser, said);
  const asked = [];
  page.on("request", (request) => asked.push(new URL(request.url()).pathname));
  // The key comes before the player can know that there are captions. The control bar handles it, and is loaded separately.
  /** @type {(route: import("playwright-core").Route) => Promise<void>} */
  const pressFirst = async (route) => {
    await page.locator(".stage .controls").waitFor({ state: "attached" });
    await press(page, "c");
    await route.continue();
  };
  await page.route(/\.m3u8/, pressFirst, { times: 1 });
  await page.goto(link);
  const first = await shows(page, "recording");
  assert.ok(first >= 4 && first < 7, `the clip starts at ${first} s`);
  await shows(page, "recording", (seconds, caption) => caption === `<Caption> for second ${Math.floor(seconds)}`);
  await page.getByRole("heading", { name: TITLE }).waitFor();
  await page.getByText(/^This link expires on/).waitFor();
  await shot(page, "clip-page");
  await page.waitForFunction(() => document.querySelector("video").ended);
  await shows(page, "recording", (seconds) => seconds > 12.5 && seconds <= 14);
  const url = await page.getByRole("link", { name: "Download clip" }).evaluate(({ href }) => href);
  const probe = [..."-v error -show_entries format=duration -of csv=p=0".split(" "), url];
  const seconds = Number(execFileSync("ffprobe", probe));
  assert.ok(near(9.5, 0.6)(seconds), `the download lasts ${seconds} s`);
  const aboutStream = asked.filter((path) => /^\/(api\/v1\/streams|rtc)\//.test(path) || path === `/live/${id}.m3u8`);
  assert.deepEqual(aboutStream, [`/api/v1/streams/${id}/clips:open`]);
  assert.deepEqual(await violations(page), []);
  const phone = await open(browser, said, PHONE);
  await phone.goto(link);
  await shows(phone, "recording");
  await shot(phone, "clip-page-phone");
  await phone.close();

  step("a revoked link says so");
  await button(owner, `Revoke ${TITLE}`).click();
  await owner.getByText(TITLE).waitFor({ state: "detached" });
  await page.reload();
  await page.getByRole("heading", { name: "This clip link doesn't work" }).waitFor();
  await shot(page, "clip-invalid");
  await page.close();
}

/** @type {(run: Run, owner: Page, id: string, recording: string) => Promise<void>} */
async function fromRecording({ base, step, shot }, owner, id, recording) {
  step("a recording's page shows the real cut of a clip and of a replay");
  await owner.goto(`${base}/watch/${id}/${recording}`);
  await button(owner, "Clip").click();
  await owner.getByLabel("Start", { exact: true }).fill("0:01");
  await owner.getByLabel("End", { exact: true }).fill("0:05");
  await button(owner, "Share clip").click();
  await owner.getByText(/^Viewers get 0:02\.\d to 0:0[45]\.\d/).waitFor();
  await button(owner, "Create clip link").click();
  await button(owner, "Close").click();
  await shot(owner, "clip-of-recording");
  await owner.getByLabel("Starts at").fill("0:01");
  await button(owner, "Publish replay").click();
  await owner.getByText(/^Viewers get 0:02\.\d to /).waitFor();
  await shot(owner, "replay-cut");
  await button(owner, "Cancel").click();
  await owner.goto(`${base}/streams/${id}/recordings`);
  await button(owner, "Revoke Evening show").waitFor();
  await shot(owner, "clip-links");
}

/** Every edge is drained from the admin page, one after the other, while the studio publishes and the watch page plays. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createStream, goLive, open, plays, register, signIn } from "./browser.mjs";

/** Browsers move within 15 s, and `keystone up` then restarts the edge. */
const REPLACED_TIMEOUT_MS = 60_000;
/** A recording starts at a keyframe after the broadcast does. */
const STARTUP_SECONDS = 3;
const GAP_MIN_MS = 200;
const GAP_MAX_MS = 900;

export async function upgrade({ browser, base, said, step, shot, admin }) {
  const publisher = await open(browser, said, { permissions: ["camera", "microphone"] });
  await register(publisher, base);
  const id = await createStream(publisher, "Rolling upgrade", "Public", true);
  await goLive(publisher);
  const liveAt = Date.now();
  const viewer = await open(browser, said);
  await viewer.goto(`${base}/watch/${id}`);
  await plays(viewer);
  const operator = await open(browser, said);
  await signIn(operator, base, admin.email, admin.password);
  await operator.getByRole("heading", { name: "My streams" }).waitFor();
  await operator.goto(`${base}/admin/fleet`);
  const buttons = operator.getByRole("button", { name: /^Drain: / });
  await buttons.nth(1).waitFor();
  const labels = await buttons.evaluateAll((all) => all.map((button) => button.ariaLabel));

  const sessions = { whip: 0, whep: 0 };
  for (const page of [publisher, viewer]) {
    page.on("response", (response) => {
      const kind = /\/(wh[ie]p)\//.exec(response.url())?.[1];
      if (kind && response.status() === 201) sessions[kind] += 1;
    });
  }
  await publisher.evaluate(() => {
    window.phases = new Set();
    const note = () => window.phases.add(document.querySelector("[data-phase]").dataset.phase);
    new MutationObserver(note).observe(document.body, { attributeFilter: ["data-phase"], subtree: true });
    note();
  });
  await viewer.evaluate(() => {
    const video = document.querySelector("video");
    window.seen = { reloads: 0, freezes: [] };
    video.addEventListener("emptied", () => window.seen.reloads++);
    let previous = performance.now();
    const onFrame = (now) => {
      if (now - previous > 150) window.seen.freezes.push(Math.round(now - previous));
      previous = now;
      video.requestVideoFrameCallback(onFrame);
    };
    video.requestVideoFrameCallback(onFrame);
  });

  for (const label of labels) {
    step(label);
    await operator.getByRole("button", { name: label }).click();
    await shot(operator, "edge-drain-confirm");
    await operator.getByRole("dialog").getByRole("button", { name: "Drain" }).click();
    const row = operator.locator("li", { hasText: label.replace("Drain: ", "") });
    await row.getByText("Draining").waitFor();
    await shot(operator, "edge-draining");
    await row.waitFor({ state: "detached", timeout: REPLACED_TIMEOUT_MS });
    await buttons.nth(labels.length - 1).waitFor({ timeout: REPLACED_TIMEOUT_MS });
    await plays(viewer);
  }

  const { reloads, freezes } = await viewer.evaluate(() => window.seen);
  assert.ok(sessions.whip > 0 && sessions.whep > 0, `new sessions: ${JSON.stringify(sessions)}`);
  assert.deepEqual(await publisher.evaluate(() => [...window.phases]), ["live"]);
  assert.equal(reloads, 0, "the video element was reloaded");

  step("the recording is complete");
  const liveSeconds = (Date.now() - liveAt) / 1_000;
  await publisher.context().close();
  const recorded = await recordedVideo(`${base}/api/v1/streams/${id}/recordings`, operator);
  assert.ok(recorded.seconds > liveSeconds - STARTUP_SECONDS, `${recorded.seconds} s of ${liveSeconds} s`);
  assert.ok(
    recorded.gaps.every(({ ms }) => ms < GAP_MAX_MS),
    JSON.stringify({ liveSeconds, ...recorded }),
  );
  for (const page of [viewer, operator]) await page.context().close();
  return { sessions, freezesMs: freezes, liveSeconds, recorded };
}

/** Waits until the stream's only recording is finished, and decodes its MP4. */
async function recordedVideo(list, page) {
  const isFinished = async (url) => {
    const { items } = await (await fetch(url)).json();
    return items.every(({ state }) => state === "ready") && items;
  };
  let recordings;
  for (const deadline = Date.now() + REPLACED_TIMEOUT_MS; !recordings; await page.waitForTimeout(500)) {
    assert.ok(Date.now() < deadline, "the recording does not finish");
    recordings = await isFinished(list);
  }
  assert.equal(recordings.length, 1);
  const args = "-v error -select_streams v -show_entries frame=best_effort_timestamp_time -of json".split(" ");
  const { frames } = JSON.parse(execFileSync("ffprobe", [...args, recordings[0].mp4]));
  const times = frames.map((frame) => Number(frame.best_effort_timestamp_time));
  const gaps = times
    .slice(1)
    .map((time, index) => ({ at: times[index], ms: Math.round(1_000 * (time - times[index])) }));
  return { frames: times.length, seconds: times.at(-1) - times[0], gaps: gaps.filter(({ ms }) => ms > GAP_MIN_MS) };
}

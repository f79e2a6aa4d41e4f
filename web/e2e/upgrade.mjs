/** Every edge is drained from the admin page, one after the other, while the studio publishes and the watch page plays. */
import assert from "node:assert/strict";
import { createStream, goLive, open, plays, register, signIn } from "./browser.mjs";

/** Browsers move within 15 s, and `keystone up` then restarts the edge. */
const REPLACED_TIMEOUT_MS = 60_000;

export async function upgrade({ browser, base, said, step, shot, admin }) {
  const publisher = await open(browser, said, { permissions: ["camera", "microphone"] });
  await register(publisher, base);
  const id = await createStream(publisher, "Rolling upgrade", "Public", true);
  await goLive(publisher);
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
  for (const page of [publisher, viewer, operator]) await page.context().close();
  return { sessions, freezesMs: freezes };
}

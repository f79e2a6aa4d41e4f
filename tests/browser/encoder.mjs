/** An encoder with x264's defaults: a waiting viewer gets it by HLS, and by WebRTC once the owner asks for real time. Needs ffmpeg. */
import { spawn } from "node:child_process";
import { createStream, open, plays, register, revealKeys } from "./browser.mjs";

const INPUT = "-v error -nostdin -re -f lavfi -i testsrc2=s=320x180:r=25 -f lavfi -i sine -t 300";
const OUTPUT = "-c:v libx264 -preset veryfast -c:a aac -f flv";
/** More than one GOP of the source. */
const FRAMES = 300;
const PLAY_TIMEOUT_MS = 90_000;

/** @param {import("./fixtures.mjs").Run} run */
export async function encoder({ browser, base, said, step, shot }) {
  const owner = await open(browser, said);
  await register(owner, base);
  const id = await createStream(owner, "From an encoder");
  await owner.getByRole("link", { name: "Use an encoder" }).first().click();
  await owner.getByText("OBS (RTMP)").click();
  const server = await owner.locator("code", { hasText: "rtmp://" }).first().textContent();
  await revealKeys(owner);
  const key = await owner.locator("code.secret").textContent();
  await owner.getByRole("link", { name: "Overview" }).click();
  const viewer = await open(browser, said);
  await viewer.goto(`${base}/watch/${id}`);
  await viewer.getByText("The stream hasn't started yet").waitFor();

  const ffmpeg = spawn("ffmpeg", [...`${INPUT} ${OUTPUT}`.split(" "), `${server}/${key}`], { stdio: "ignore" });
  ffmpeg.on("error", (cause) => said.push(String(cause)));
  try {
    step("the owner is warned about B-frames");
    await owner.locator(".health .notice", { hasText: "B-frames" }).first().waitFor();
    step("the waiting viewer and the preview play the original by HLS");
    for (const page of [viewer, owner])
      await page.locator('.stage[data-way="hls"][data-flowing="true"]').waitFor({ timeout: PLAY_TIMEOUT_MS });
    await plays(viewer, FRAMES, PLAY_TIMEOUT_MS);
    step("in real time, both play a converted copy by WebRTC");
    await owner.getByRole("link", { name: "Settings" }).last().click();
    await owner.getByLabel("Always play in real time").check();
    await owner.getByRole("button", { name: "Save", exact: true }).first().click();
    await owner.getByText("Saved.").waitFor();
    await shot(owner, "real-time");
    await owner.getByRole("link", { name: "Overview" }).click();
    for (const page of [viewer, owner])
      await page.locator('.stage[data-way="webrtc"][data-flowing="true"]').waitFor({ timeout: PLAY_TIMEOUT_MS });
    await plays(viewer, FRAMES, PLAY_TIMEOUT_MS);
    step("the preview is not a viewer");
    await owner.locator('[data-figure="viewers"]', { hasText: /^1$/ }).waitFor();
    await shot(owner, "control-room");
    step("end the broadcast");
    await owner.getByRole("button", { name: "End broadcast" }).click();
    await owner.getByLabel("Keep the encoder from reconnecting").check();
    await shot(owner, "end-broadcast");
    await owner.getByRole("dialog").getByRole("button", { name: "End broadcast" }).click();
    await owner.getByText("Last broadcast").waitFor();
    await viewer.getByText("The stream has ended").waitFor({ timeout: PLAY_TIMEOUT_MS });
  } finally {
    ffmpeg.kill();
  }
}

/** A phone as the camera and as the screen. Chromium imitates the cameras of iOS and Android; no real phone is involved. */
import assert from "node:assert/strict";
import { createStream, open, plays, register } from "./browser.mjs";
import { violations } from "./pictures.mjs";

const UPRIGHT = { width: 360, height: 760 };
const SIDEWAYS = { width: 760, height: 360 };
const PHONE = { viewport: UPRIGHT, isMobile: true, hasTouch: true, permissions: ["camera", "microphone"] };
/** Longer than the server takes to notice a silent publisher. */
const INTERRUPTION_MS = 8_000;

export async function phone({ browser, base, said, step, folder }) {
  const studio = await open(browser, said, PHONE);
  await studio.addInitScript(phoneCameras);
  const shot = (page, name) => page.screenshot({ path: `${folder}/phone-${name}.png` });
  const tap = (name) => studio.getByRole("button", { name, exact: true }).tap();
  await register(studio, base);
  const id = await createStream(studio, "Walk in the park");

  step("go live from the list of streams");
  await studio.goto(`${base}/streams`);
  const goLive = studio.getByRole("link", { name: "Studio: Walk in the park" });
  await goLive.waitFor();
  await shot(studio, "streams");
  await goLive.tap();
  await tap("Use the camera");
  await tap("Settings");
  await studio.getByLabel("Quality").selectOption("360p");
  await shot(studio, "settings");
  await tap("Done");
  await tap("Go live");
  await studio.getByText("Good connection").waitFor();
  await tap("Settings");
  const done = await studio.getByRole("button", { name: "Done" }).boundingBox();
  assert.ok(done.y + done.height <= studio.viewportSize().height, "the dialog can be closed without scrolling");
  await shot(studio, "settings-live");
  await tap("Done");
  const broadcast = async () => (await (await fetch(`${base}/api/v1/streams/${id}`)).json()).live?.since;
  const viewer = await open(browser, said, PHONE);
  await viewer.goto(`${base}/watch/${id}`);
  await sees(viewer, "user");
  const since = await broadcast();
  assert.ok(since);

  await tap("Mute");
  for (const [system, facing] of [
    ["iOS", "environment"],
    ["Android", "user"],
  ]) {
    step(`flip the camera as on ${system}`);
    await studio.evaluate((name) => Object.assign(window.phone, { system: name }), system);
    await tap("Flip camera");
    await sees(viewer, facing);
  }

  step("another app takes the camera and the microphone for a while");
  await studio.evaluate(() => window.phone.take());
  await studio.getByText("Camera or microphone interrupted").waitFor();
  await shot(studio, "interrupted");
  await studio.waitForTimeout(INTERRUPTION_MS);
  await studio.evaluate(() => Object.assign(window.phone, { taken: false }));
  await studio.getByText("Camera or microphone interrupted").waitFor({ state: "detached" });
  await plays(viewer);
  assert.equal(await broadcast(), since, "the broadcast continues");
  await studio.getByRole("button", { name: "Unmute" }).waitFor();

  step("the player has the video's shape");
  const { width, height } = await viewer.locator(".stage").boundingBox();
  assert.deepEqual([width, Math.round(height)], [360, 640]);

  for (const [name, viewport] of Object.entries({ upright: UPRIGHT, sideways: SIDEWAYS })) {
    step(`the studio fills the screen, ${name}`);
    await Promise.all([studio, viewer].map((page) => page.setViewportSize(viewport)));
    assert.deepEqual(await studio.locator(".stage").boundingBox(), { x: 0, y: 0, ...viewport });
    for (const button of await studio.getByRole("button").all()) {
      const box = await button.boundingBox();
      assert.ok(box.x >= 0 && box.x + box.width <= viewport.width && box.y + box.height <= viewport.height);
    }
    await Promise.all([shot(studio, `studio-${name}`), shot(viewer, `player-${name}`)]);
  }
  assert.deepEqual(await violations(studio), []);

  step("the player follows a pause by the system");
  await viewer.locator(".stage video").evaluate((video) => video.pause());
  await viewer.locator(".centre", { hasText: "Play" }).tap();
  await plays(viewer);

  await tap("Stop");
  await shot(studio, "stop");
  await tap("End broadcast");
  await viewer.getByText("The stream has ended").waitFor();
  await Promise.all([studio, viewer].map((page) => page.context().close()));
}

/** Chromium's own verdict on the manifest and its icons, under the server's content security policy. */
export async function install({ browser, base, faults }) {
  // Ordinary contexts are incognito, where nothing can be installed.
  const executablePath = process.env.CHROMIUM ?? "/usr/bin/chromium";
  const profile = await browser.browserType().launchPersistentContext("", { executablePath });
  faults.watchPages(profile);
  try {
    const page = await profile.newPage();
    await page.goto(`${base}/`);
    const devtools = await profile.newCDPSession(page);
    const { installabilityErrors } = await devtools.send("Page.getInstallabilityErrors");
    assert.equal(installabilityErrors.map(({ errorId }) => errorId).join(), "");
    const { errors, data } = await devtools.send("Page.getAppManifest");
    assert.deepEqual(errors, []);
    assert.equal(JSON.parse(data).start_url, "/streams");
  } finally {
    await profile.close();
  }
}

/** Waits until the viewer's video has that camera's colour: blue for the front, green for the back. */
function sees(page, facing) {
  return page.waitForFunction(
    (front) => {
      const video = document.querySelector(".stage video");
      if (!video?.videoWidth) return false;
      const context = new OffscreenCanvas(1, 1).getContext("2d");
      context.drawImage(video, 0, 0, 8, 8, 0, 0, 1, 1);
      const [, green, blue] = context.getImageData(0, 0, 1, 1).data;
      return (front ? blue - green : green - blue) > 40;
    },
    facing === "user",
    { polling: 200 },
  );
}

/** Runs in the page: two upright cameras. iOS ends the running camera when another is opened; Android refuses the second one. */
function phoneCameras() {
  delete MediaDevices.prototype.getDisplayMedia;
  const { mediaDevices } = navigator;
  const original = mediaDevices.getUserMedia.bind(mediaDevices);
  const tracks = [];
  const running = (kind) => tracks.filter((track) => track.readyState === "live" && track.kind === kind);
  const end = (track) => {
    track.stop();
    track.dispatchEvent(new Event("ended"));
  };
  const phone = { system: "iOS", taken: false };
  phone.take = () => {
    phone.taken = true;
    ["video", "audio"].flatMap(running).forEach(end);
  };
  window.phone = phone;
  const camera = (facingMode) => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 360, height: 640 });
    const context = canvas.getContext("2d");
    const [track] = canvas.captureStream().getTracks();
    const timer = setInterval(() => {
      if (track.readyState === "ended") clearInterval(timer);
      context.fillStyle = facingMode === "user" ? "#4070d0" : "#40b050";
      context.fillRect(0, 0, 360, 640);
      context.fillStyle = "#fff";
      context.fillRect((performance.now() / 10) % 300, 290, 60, 60);
    }, 50);
    return Object.assign(track, { getSettings: () => ({ facingMode, deviceId: facingMode }) });
  };
  mediaDevices.getUserMedia = async ({ video, audio }) => {
    if (video && phone.system === "iOS") running("video").forEach(end);
    if (phone.taken || (video && running("video").length > 0)) throw new DOMException("in use", "NotReadableError");
    const opened = audio ? (await original({ audio })).getTracks() : [];
    if (video) opened.push(camera(video.deviceId?.exact ?? video.facingMode?.exact ?? "user"));
    tracks.push(...opened);
    return new MediaStream(opened);
  };
}

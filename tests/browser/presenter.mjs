/** A talk with slides. Chromium really captures another tab and its sound, the studio's tab is really hidden, and viewers decode the result. */
import assert from "node:assert/strict";
import { createStream, open, PATIENCE, plays, register, startBroadcast, stopBroadcast } from "./browser.mjs";
import { NO_THROTTLING, whileHidden } from "./hidden-tab.mjs";
import { playBy } from "./scenarios.mjs";
import {
  addProbes,
  hasTone,
  hears,
  openSlides,
  picturesIn,
  presenterDevices,
  SLIDES_TITLE,
  sees,
  seesCameraMove,
  seesFineLines,
  showSlide,
  sizesIn,
  TONES,
} from "./slides.mjs";

const MEASURED_FRAMES = 150;
/** A throttled timer draws one frame a second, and so would take twice as long. */
const MEASURE_TIMEOUT_MS = MEASURED_FRAMES * 500;

const click = (page, name) => page.getByRole("button", { name, exact: true }).click();

export async function presenter(run) {
  const { browser, launch, base, said } = run;
  // The fake permission dialog would answer with a fake screen.
  const without = [...NO_THROTTLING, "--use-fake-ui-for-media-stream", "--mute-audio"];
  const laptop = await launch([`--auto-select-tab-capture-source-by-title=${SLIDES_TITLE}`], { without });
  const studio = await open(laptop, said, {
    permissions: ["camera", "microphone"],
    viewport: { width: 1280, height: 800 },
  });
  await studio.addInitScript(presenterDevices, TONES.microphone);
  await register(studio, base);
  const id = await createStream(studio, "Town hall", "Public", true);
  const slides = await openSlides(studio.context());
  const viewer = await open(browser, said, { viewport: { width: 640, height: 480 } });
  await addProbes(viewer);
  const talk = { ...run, studio, slides, viewer, id };
  const sessions = [];
  studio.on(
    "request",
    (request) => request.method() === "POST" && request.url().includes("/whip/") && sessions.push(request),
  );
  const rates = await present(talk);
  await mute(talk);
  await switchLayouts(talk);
  assert.equal(sessions.length, 1, "nothing needs a reconnect");
  const recorded = await download(talk);
  await withoutCamera(talk);
  return { ...rates, recorded };
}

async function frameRate(viewer) {
  const started = Date.now();
  await plays(viewer, MEASURED_FRAMES, MEASURE_TIMEOUT_MS);
  return Math.round((1_000 * MEASURED_FRAMES) / (Date.now() - started));
}

async function present({ studio, slides, viewer, base, id, step }) {
  step("go live with the camera");
  await studio.getByRole("link", { name: "Studio", exact: true }).click();
  await click(studio, "Use the camera");
  await startBroadcast(studio);
  await viewer.goto(`${base}/watch/${id}`);
  await sees(viewer, "green");
  await hears(viewer, "microphone");

  step("add the slides");
  await click(studio, "Screen and camera");
  await sees(viewer, "blue", "green");
  // Chromium switches to the tab that was shared.
  await studio.bringToFront();
  const visibleFps = await frameRate(viewer);

  step("hide the studio");
  const hiddenFps = await whileHidden(studio, slides, async () => {
    step("hidden: both pictures");
    await showSlide(slides, "red");
    await sees(viewer, "red", "green");
    await seesCameraMove(viewer);
    step("hidden: both sounds");
    await hears(viewer, "microphone", "screen");
    step("hidden: sharp text");
    await seesFineLines(viewer);
    step("hidden: frame rate");
    return frameRate(viewer);
  });
  return { visibleFps, hiddenFps };
}

async function mute({ studio, viewer, step }) {
  step("Mute silences only the microphone, also after another one is chosen");
  await click(studio, "Mute");
  await hears(viewer, "screen");
  await studio.getByLabel("Microphone").selectOption({ label: "Fake Audio Input 2" });
  await studio.waitForFunction(() => window.firstMicrophone.readyState === "ended");
  await hears(viewer, "screen");
  await click(studio, "Unmute");
  await hears(viewer, "microphone", "screen");
}

async function switchLayouts({ studio, slides, viewer, step }) {
  step("an HLS viewer follows each layout");
  await playBy(viewer, "Smooth");
  await viewer.locator('.stage[data-way="hls"][data-flowing="true"]').waitFor();
  await click(studio, "Hide camera");
  await sees(viewer, "red");
  await click(studio, "Camera");
  await click(studio, "Show camera");
  await sees(viewer, "green");
  await showSlide(slides, "blue");
  await click(studio, "Screen");
  await sees(viewer, "blue");

  step("closing the shared tab returns to the camera, although the studio is hidden");
  await whileHidden(studio, await studio.context().newPage(), async () => {
    await slides.close();
    await sees(viewer, "green");
  });
  await playBy(viewer, "Real time");
  await viewer.locator('.stage[data-way="webrtc"][data-flowing="true"]').waitFor();
  await hears(viewer, "microphone");
}

async function download({ studio, viewer, base, id, step }) {
  step("the download has the whole talk");
  await stopBroadcast(studio);
  await click(studio, "Turn off");
  const list = async () => (await (await fetch(`${base}/api/v1/streams/${id}/recordings`)).json()).items;
  for (const deadline = Date.now() + PATIENCE; (await list())[0]?.state !== "ready"; await studio.waitForTimeout(250))
    assert.ok(Date.now() < deadline, "the recording does not finish");
  const [{ mp4 }, ...others] = await list();
  assert.deepEqual(others, []);
  const pictures = (await picturesIn(mp4)).join(", ");
  assert.match(pictures, /green green.*blue green.*red green.*red red.*green green.*blue blue.*green green$/);
  assert.match((await sizesIn(mp4)).join(), /640x360.*1280x720.*640x360/);
  for (const [source, frequency] of Object.entries(TONES))
    assert.ok(await hasTone(mp4, frequency), `the ${source} is recorded`);

  step("a browser plays the download across its changes of size");
  const file = await viewer.context().newPage();
  await addProbes(file);
  await file.route(`${base}/file`, (route) =>
    route.fulfill({ contentType: "text/html", body: '<div class="stage"><video muted></video></div>' }),
  );
  await file.goto(`${base}/file`);
  await file.locator("video").evaluate((video, src) => Object.assign(video, { src, playbackRate: 4 }).play(), mp4);
  await sees(file, "red", "green");
  await seesFineLines(file);
  await file.close();
  return pictures;
}

async function withoutCamera({ studio, viewer, step }) {
  step("a broadcast that starts with the screen has both sounds");
  await openSlides(studio.context());
  await click(studio, "Share a screen");
  await startBroadcast(studio);
  await sees(viewer, "blue");
  await hears(viewer, "microphone", "screen");

  step("ending that share turns no camera on");
  await click(studio, "Stop sharing");
  await studio.getByText("the picture is black").waitFor();
  await sees(viewer, "black");
  await hears(viewer, "microphone");
  await plays(viewer);
}

/** Takes every picture in `docs/ui/`, from a cluster of its own. Needs ffmpeg, and the built programs and web UI. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { launch, open, plays, signIn, startBroadcast, stopBroadcast } from "../browser.mjs";
import { startCluster } from "../cluster.mjs";
import { violations } from "../pictures.mjs";
import { apiAs } from "../site.mjs";
import { SLIDES_TITLE } from "../slides.mjs";
import { asPage, CAMERAS, PRESENTER, SLIDE } from "./scenes.mjs";

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {{ stream: { id: string }, stream_key: string, ingest: { rtmp: string } }} NewStream */

const OUTPUT = fileURLToPath(new URL("../../../docs/ui", import.meta.url));
const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 640 };
const VIDEO = { width: 1280, height: 720 };
const ENCODING =
  "-f lavfi -i anullsrc=r=48000 -t 8 -r 15 -g 30 -c:v libx264 -preset ultrafast -tune zerolatency -pix_fmt yuv420p -c:a aac";
const PALETTE = "split[a][b];[a]palettegen=128[p];[b][p]paletteuse=dither=none";
const QUIET = ["-v", "error", "-nostdin", "-y"];
/** Charts and the count of viewers lag behind. */
const FIGURES_TIMEOUT_MS = 90_000;

/** @type {(...args: string[]) => Promise<unknown>} */
const ffmpeg = (...args) => promisify(execFile)("ffmpeg", [...QUIET, ...args]);
/** @type {(page: Page, name: string) => Promise<void>} */
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

await using cleanup = new AsyncDisposableStack();
const folder = await mkdtemp(`${tmpdir()}/ks-manual-`);
cleanup.defer(() => rm(folder, { recursive: true }));
await film();
const { base, admin, stop } = await startCluster([], { SOURCE_NETWORKS: "127.0.0.1/32" });
cleanup.defer(stop);
const api = apiAs(base, admin.token);
const browser = await launch(
  [
    `--auto-select-tab-capture-source-by-title=${SLIDES_TITLE}`,
    `--use-file-for-fake-video-capture=${folder}/presenter.y4m`,
  ],
  { without: ["--use-fake-ui-for-media-stream"] },
);
cleanup.defer(() => browser.close());
const owner = await open(browser, [], { viewport: DESKTOP, permissions: ["camera", "microphone"] });
await signIn(owner, base, admin.email, admin.password);
await owner.getByRole("heading", { name: "My streams" }).waitFor();
// These start first, so that their timelines and charts have something to show.
await addCameras();
const show = await api("POST", "streams", { title: "Quarterly results", visibility: "public", record: true });
const encoder = send("slide", show.ingest.rtmp);
await event();
await watching(show);
await managing(show);
await cameras();

/** Turns each scene into a video. */
async function film() {
  await using painter = await launch();
  const page = await painter.newPage({ viewport: VIDEO });
  for (const [name, scene] of Object.entries({ ...CAMERAS, slide: SLIDE, presenter: PRESENTER })) {
    const path = `${folder}/${name}.png`;
    await page.setContent(asPage(scene));
    await page.screenshot({ path });
    const size = name === "slide" ? "1280x720" : "640x360";
    if (name === "presenter") await ffmpeg("-i", path, "-s", size, "-pix_fmt", "yuv420p", `${folder}/${name}.y4m`);
    else await ffmpeg("-loop", "1", "-r", "1", "-i", path, ...ENCODING.split(" "), "-s", size, `${folder}/${name}.mp4`);
  }
}

/** @type {(scene: string, target: string) => import("node:child_process").ChildProcess} */
function send(scene, target) {
  const args = [
    ...QUIET,
    "-re",
    "-stream_loop",
    "-1",
    "-i",
    `${folder}/${scene}.mp4`,
    "-c",
    "copy",
    "-f",
    "flv",
    target,
  ];
  return cleanup.adopt(spawn("ffmpeg", args), (child) => child.kill("SIGKILL"));
}

/** @type {(page: Page, name: string) => Promise<void>} */
async function take(page, name) {
  await page.waitForFunction(() => !document.querySelector(".waiting"));
  await page.screenshot({ path: `${folder}/shot.png`, animations: "disabled" });
  await ffmpeg(
    "-i",
    `${folder}/shot.png`,
    "-vf",
    PALETTE,
    "-pred",
    "none",
    "-compression_level",
    "9",
    `${OUTPUT}/${name}.png`,
  );
  const found = await violations(page);
  if (found.length > 0) process.exitCode = 1;
  console.log(`${name}.png`, ...found);
}

async function addCameras() {
  for (const title of Object.keys(CAMERAS)) {
    const server = createServer((_, response) => send(title, "-").stdout.pipe(response));
    await once(server.listen(0, "127.0.0.1"), "listening");
    cleanup.defer(() => server.close());
    const { stream } = await api("POST", "streams", { title, record: true });
    await api("PUT", `streams/${stream.id}/retention`, { days: 3 });
    await api("PUT", `streams/${stream.id}/source`, { url: `http://127.0.0.1:${server.address().port}/` });
  }
}

async function event() {
  const starts_at = new Date(Date.now() + 2 * 3_600_000).toISOString();
  const { stream } = await api("POST", "streams", {
    title: "Town hall",
    audience: { signed_in: true },
    record: true,
    starts_at,
  });
  await owner.goto(`${base}/streams/${stream.id}`);
  await owner.getByRole("button", { name: "Rehearse first" }).waitFor();
  await take(owner, "event");
  const slides = await owner.context().newPage();
  await slides.setViewportSize(VIDEO);
  await slides.setContent(`<title>${SLIDES_TITLE}</title>${asPage(SLIDE)}`);
  await owner.getByRole("link", { name: "Studio", exact: true }).click();
  await press(owner, "Use the camera");
  await startBroadcast(owner);
  await press(owner, "Screen and camera");
  await owner.getByRole("button", { name: "Stop sharing" }).waitFor();
  await owner.bringToFront();
  await plays(owner, 60);
  await take(owner, "golive");
  await stopBroadcast(owner);
  await press(owner, "Turn off");
  await slides.close();
}

/** @param {NewStream} show */
async function watching({ stream, stream_key }) {
  const viewer = await open(browser, [], { viewport: { ...DESKTOP, height: 850 }, colorScheme: "dark" });
  const stage = viewer.locator(".stage");
  await viewer.goto(`${base}/watch/${stream.id}`);
  await viewer.getByText("Unmute", { exact: true }).click();
  await viewer.getByText("1 viewer").waitFor({ timeout: FIGURES_TIMEOUT_MS });
  await stage.hover();
  await take(viewer, "watch");
  await viewer.emulateMedia({ colorScheme: "light" });
  await viewer.setViewportSize(PHONE);
  await take(viewer, "phone");
  await viewer.setViewportSize(DESKTOP);
  const response = await fetch(`${base}/rtc/v1/cues/${stream.id}`, {
    method: "POST",
    headers: { Authorization: `Bearer ${stream_key}`, "Content-Type": "application/json" },
    body: JSON.stringify({ kind: "caption", data: "It was our best quarter.", language: "en", duration_ms: 30_000 }),
  });
  if (!response.ok) throw new Error(await response.text());
  await viewer.getByRole("button", { name: "Captions" }).press("Enter");
  await plays(viewer);
  await stage.hover();
  await viewer.locator(".seek").hover({ position: { x: 120, y: 10 } });
  await viewer.waitForFunction(() => document.querySelector(".seek-preview img")?.naturalWidth);
  await take(viewer, "player");
  await viewer.goto("about:blank");
}

/** @param {NewStream} show */
async function managing({ stream }) {
  const path = `streams/${stream.id}`;
  await owner.goto(`${base}/${path}`);
  await owner.locator(".plot canvas").first().waitFor({ timeout: FIGURES_TIMEOUT_MS });
  await plays(owner);
  await take(owner, "control-room");
  await owner.goto(`${base}/${path}/encoder`);
  await owner.locator(".recipe").waitFor();
  await take(owner, "encoder");
  await owner.goto(`${base}/admin/nodes/node-0`);
  await press(owner, "Drain");
  await owner.getByRole("dialog").waitFor();
  await take(owner, "drain");
  encoder.kill("SIGINT");
  await owner.goto(`${base}/${path}/history`);
  await owner.getByText("Ended by the streamer").click();
  await owner.locator(".plot canvas").first().waitFor();
  await take(owner, "history");
}

async function cameras() {
  await owner.goto(`${base}/cameras`);
  await owner
    .locator('.tile video[data-flowing="true"]')
    .nth(Object.keys(CAMERAS).length - 1)
    .waitFor();
  await take(owner, "wall");
  await owner.getByRole("link", { name: "Car park" }).click();
  await owner.locator(".ruler .recorded").first().waitFor();
  await plays(owner);
  await take(owner, "camera");
}

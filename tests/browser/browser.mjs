/** What every run in a real browser needs: Chromium with fake devices, pages that remember what they said, and the ways through the page. */
import { launchChromium } from "./chromium.mjs";

/** The deadline of every single wait, in ms. It must suffice for a debug build on a busy machine. */
export const PATIENCE = 45_000;

const FLAGS = [
  "--use-fake-ui-for-media-stream",
  // Candidates as addresses rather than as mDNS names. No renderer in each window for an address bar that nobody sees.
  "--disable-features=WebRtcHideLocalIpsWithMdns,LocalNetworkAccessChecks,InitialWebUI,WebUIOmniboxPopup,WebUIOmniboxAimPopup",
];

/** Chromium with a fake camera and microphone; what the camera sees may be a file (`KEYSTONE_E2E_CAMERA`, .mjpeg or .y4m). */
export function launch(flags = [], options = {}) {
  const camera = process.env.KEYSTONE_E2E_CAMERA;
  return launchChromium([...FLAGS, ...flags, ...(camera ? [`--use-file-for-fake-video-capture=${camera}`] : [])], options);
}

/** A page of its own context; the errors in its console go into `said`. */
export async function open(browser, said, options = {}) {
  // Without a GPU, the pulsing of the live badge makes the CPU draw 60 frames a second.
  const context = await browser.newContext({ viewport: { width: 1280, height: 850 }, reducedMotion: "reduce", ...options });
  if (process.env.KEYSTONE_E2E_ICE === "tcp") await context.addInitScript(onlyTcp);
  const page = await context.newPage();
  page.setDefaultTimeout(PATIENCE);
  page.on("console", (line) => line.type() === "error" && said.push(`${page.url()}: ${line.text()}`));
  return page;
}

export const PASSWORD = "correct horse battery";

/** As on a network that lets no UDP through: answers lose their UDP candidates. Runs in the page. */
function onlyTcp() {
  const set = RTCPeerConnection.prototype.setRemoteDescription;
  RTCPeerConnection.prototype.setRemoteDescription = function (description) {
    const sdp = description.sdp.replace(/^a=candidate:\S+ \d+ udp .*\r\n/gim, "");
    return set.call(this, { type: description.type, sdp });
  };
}

/** Registers on the page of `base` and ends at "My streams"; returns the email. */
export async function register(page, base, shot = async () => undefined) {
  await page.goto(`${base}/`);
  const email = `e2e-${Date.now()}-${Math.random().toString(36).slice(2, 8)}@example.com`;
  await page.getByRole("link", { name: "Sign up", exact: true }).click();
  await page.getByLabel("Name").fill("Ada");
  await page.getByLabel("Email").fill(email);
  await page.getByLabel("Password").fill(PASSWORD);
  await shot(page, "register");
  await page.getByRole("button", { name: "Sign up" }).click();
  await page.getByRole("heading", { name: "My streams" }).waitFor();
  return email;
}

/** Signs in and ends where the page leads. */
export async function signIn(page, base, email, password = PASSWORD) {
  await page.goto(`${base}/signin`);
  await page.getByLabel("Email").fill(email);
  await page.getByLabel("Password").fill(password);
  await page.getByRole("button", { name: "Sign in" }).click();
}

/** Makes a stream from "My streams" and ends on its page; returns its id. */
export async function createStream(page, title, visibility = "Public", record = false) {
  // The first is created without a dialog.
  const more = page.getByRole("button", { name: "New stream" });
  await more.or(page.getByRole("heading", { name: "Create your first stream" })).waitFor();
  if (await more.isVisible()) await more.click();
  await page.getByLabel("Title").fill(title);
  await page.getByRole("radio", { name: new RegExp(`^${visibility}`) }).check();
  if (record) await page.getByRole("checkbox", { name: /^Record/ }).check();
  await page.getByRole("button", { name: "Create", exact: true }).click();
  await page.getByRole("heading", { name: title }).waitFor();
  return new URL(page.url()).pathname.split("/")[2];
}

/** Unmasks the stream keys that the page or a part of it shows. */
export async function revealKeys(scope) {
  const buttons = scope.locator(".copy").getByRole("button", { name: /^Show / });
  await buttons.first().waitFor();
  while ((await buttons.count()) > 0) await buttons.first().click();
}

/** The stream key of a new stream, from its page, where it ends again. */
export async function newKey(page) {
  await page.getByRole("link", { name: "Use an encoder" }).first().click();
  await revealKeys(page);
  const key = await page.locator("code", { hasText: "sk_" }).first().textContent();
  await page.getByRole("link", { name: "Overview" }).click();
  return key.trim();
}

/** From a stream's page: camera on, ready to go live, also where the stream is live from elsewhere. */
export async function cameraOn(page, elsewhere = false) {
  await page.getByRole("link", { name: "Studio", exact: true }).click();
  if (elsewhere) await page.getByRole("button", { name: "Go live from this browser instead" }).click();
  await page.getByRole("button", { name: "Use the camera" }).click();
  await page.locator('[data-phase="idle"]').waitFor();
  await page.getByLabel("Quality").selectOption("360p");
}

/** The viewer count in the header of a stream's page, which exists while the server lists the stream as live. */
export const listedAsLive = (page) => page.locator('.soft > a[href$="/viewers"]');

/** Starts the studio. The server lists the stream at its first media, shortly after the studio has connected. */
export async function startBroadcast(page) {
  await page.getByRole("button", { name: "Go live" }).click();
  await page.locator('[data-phase="live"]').waitFor();
  await listedAsLive(page).waitFor({ state: "attached" });
}

/** Stops the studio, which asks first. */
export async function stopBroadcast(page) {
  await page.getByRole("button", { name: "Stop", exact: true }).click();
  await page.getByRole("dialog").getByRole("button", { name: "End broadcast" }).click();
}

/** From a stream's page: camera on, then live. */
export async function goLive(page) {
  await cameraOn(page);
  await startBroadcast(page);
}

/** Uses a button of the player's bar by keyboard. After a hover, the bar would fade before a busy machine has clicked. */
export function pressControl(scope, name) {
  return scope.getByRole("button", { name }).press("Enter");
}

/** Waits until a figure that the page shows is at least `least`. */
export async function rises(page, figure, least) {
  await page.waitForFunction(
    ([name, count]) =>
      Number.parseInt(document.querySelector(`[data-figure="${name}"]`)?.textContent ?? "0", 10) >= count,
    [figure, least],
  );
}

/** The page's figures, as whole numbers. */
export async function figures(page) {
  return page.evaluate(() =>
    Object.fromEntries(
      [...document.querySelectorAll("[data-figure]")].map((e) => [
        e.dataset.figure,
        Number.parseInt(e.textContent, 10),
      ]),
    ),
  );
}

/** Frames that the page's player decodes from now on: waits until `least` more have come. */
export async function plays(page, least = 15, timeout = PATIENCE) {
  await page.waitForFunction(
    (count) => {
      const video = document.querySelector(".stage video");
      const now = video?.getVideoPlaybackQuality().totalVideoFrames ?? 0;
      // Another session begins again from 0.
      if (window.countedFrom === undefined || now < window.countedFrom) window.countedFrom = now;
      if (now - window.countedFrom < count) return false;
      window.countedFrom = undefined;
      return true;
    },
    least,
    { polling: 100, timeout },
  );
}

/** What people see of the player and the studio while something is not there yet, or not as it should be: pictures of each state, and axe's verdict. */
import { cameraOn, createStream, goLive, open, plays, pressControl, register, stopBroadcast } from "./browser.mjs";
import { look } from "./pictures.mjs";

const CAMERA = { permissions: ["camera", "microphone"] };

export async function states({ browser, base, said, step, folder }) {
  const wrong = [];
  const see = async (page, name) => wrong.push(...(await look(page, folder, name)));
  const visit = async (path, options, before) => {
    const page = await open(browser, said, options);
    await before?.(page);
    await page.goto(`${base}${path}`);
    return page;
  };
  const publisher = await visit("/", CAMERA);
  await register(publisher, base);
  const add = async (...wanted) => {
    await publisher.goto(`${base}/streams`);
    return createStream(publisher, ...wanted);
  };

  step("a stream with a scheduled start");
  const planned = await add("Summer concert");
  await publisher.goto(`${base}/streams/${planned}/settings`);
  await publisher.getByLabel("Scheduled start").fill(inTwoDays());
  await publisher.getByRole("button", { name: "Save" }).click();
  await publisher.getByText("Saved.").waitFor();
  const early = await visit(`/watch/${planned}`);
  await early.getByText("It starts playing here automatically").waitFor();
  await see(early, "player-countdown");

  step("a private stream, and a link that is no good");
  const secret = await add("Family", "Private");
  const stranger = await visit(`/watch/${secret}`);
  await stranger.getByText("This stream is private").waitFor();
  await see(stranger, "player-private");
  await stranger.goto(`${base}/watch/${secret}?k=${"A".repeat(22)}`);
  await stranger.getByText("This link is invalid").waitFor();
  await see(stranger, "player-link-invalid");
  const own = await publisher.context().newPage();
  await own.goto(`${base}/watch/${secret}`);
  await own.getByRole("button", { name: "Share" }).click();
  await own.getByRole("dialog").getByRole("button", { name: "Create share link" }).click();
  await own.locator("code.secret", { hasText: "?k=" }).waitFor();
  await see(own, "player-share-private");

  step("before it starts, and while it loads");
  const id = await add("Evening show", "Public", true);
  const viewer = await visit(`/watch/${id}`);
  await viewer.getByText("The stream hasn't started yet").waitFor();
  await see(viewer, "player-not-started");
  const gate = Promise.withResolvers();
  const held = (page) => page.route("**/rtc/**", (route) => gate.promise.then(() => route.continue()));
  const loads = await visit(`/watch/${id}`, {}, held);
  await loads.getByText("Loading…").first().waitFor();
  await see(loads, "player-loading");
  await loads.route("**/rtc/**", (route) => route.fulfill({ status: 429, headers: { "Retry-After": "60" } }));
  await loads.reload();
  await loads.getByText("The server is busy").waitFor();
  await see(loads, "player-busy");

  step("a camera that is not allowed");
  const refused = await publisher.context().newPage();
  await refused.addInitScript(refuseDevices);
  await refused.goto(`${base}/streams/${id}/live`);
  await refused.getByRole("button", { name: "Use the camera" }).click();
  await refused.getByText("are blocked for this page").waitFor();
  await see(refused, "golive-blocked");

  // Spinners and video in pages that are left open slow down every later step.
  await Promise.all([early, stranger, own, loads, refused].map((page) => page.close()));

  step("live");
  await publisher.goto(`${base}/streams/${id}`);
  await goLive(publisher);
  await plays(viewer);
  await see(publisher, "golive-live");
  await pressControl(viewer, "Settings");
  await viewer.getByRole("checkbox", { name: "Stats for nerds" }).check();
  await see(viewer, "player-settings");
  await viewer.keyboard.press("Escape");
  await see(viewer, "player-stats");
  await viewer.keyboard.press("k");
  await viewer.getByRole("button", { name: "Play" }).first().waitFor();
  await see(viewer, "player-paused");
  await viewer.keyboard.press("k");
  // A pause of over 4 s, as the screenshots may take, resumes in the recording.
  await viewer.getByRole("region", { name: "Player" }).press("End");
  await viewer.getByText("WebRTC", { exact: true }).waitFor();
  await plays(viewer);
  await viewer.keyboard.press("t");
  await see(viewer, "player-theatre");
  await viewer.keyboard.press("t");
  await viewer.getByRole("button", { name: "Share" }).click();
  await viewer.getByRole("dialog").waitFor();
  await see(viewer, "player-share");
  await viewer.keyboard.press("Escape");

  step("no media comes through");
  const blocked = await visit(`/watch/${id}`, {}, (page) => page.addInitScript(loseCandidates));
  await blocked.getByText("Your network blocks real-time video").waitFor();
  await plays(blocked, 15, 60_000);
  await see(blocked, "player-behind");
  await pressControl(blocked, "Settings");
  await blocked.getByRole("radio", { name: /^Real time/ }).check();
  await blocked.locator('[data-code="media-blocked"]').waitFor({ timeout: 60_000 });
  await see(blocked, "player-blocked");
  await blocked.close();

  step("live from another window");
  const second = await publisher.context().newPage();
  await second.goto(`${base}/streams/${id}/live`);
  await second.getByText("You're live from another window or device").waitFor();
  await plays(second);
  await see(second, "golive-elsewhere");
  await second.goto(`${base}/streams/${id}`);
  await cameraOn(second, true);
  await second.getByRole("button", { name: "Go live" }).click();
  await second.getByText("You're already live from another device").waitFor();
  await see(second, "golive-busy");
  await second.close();

  step("the stream ends: viewers reconnect until they learn that it was stopped");
  await held(viewer);
  await viewer.route(`**/api/v1/streams/${id}`, (route) => gate.promise.then(() => route.continue()));
  await stopBroadcast(publisher);
  await viewer.getByText("Reconnecting…").first().waitFor();
  await see(viewer, "player-reconnecting");
  await publisher.getByText("Your stream has ended.").waitFor();
  await see(publisher, "golive-stopped");
  gate.resolve();
  await viewer.getByText("The stream has ended").waitFor();
  await see(viewer, "player-ended");

  if (wrong.length > 0) throw new Error(wrong.join("\n"));
}

/** As a field for date and time has it. */
function inTwoDays() {
  const then = new Date(Date.now() + 50 * 3600 * 1000);
  return new Date(then.getTime() - then.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** Runs in the page: what browsers do when somebody clicks "Block". */
function refuseDevices() {
  MediaDevices.prototype.getUserMedia = async () => {
    throw new DOMException("Permission denied", "NotAllowedError");
  };
}

/** Runs in the page: a network that lets neither UDP nor the edge's TCP port through. */
function loseCandidates() {
  const take = RTCPeerConnection.prototype.setRemoteDescription;
  RTCPeerConnection.prototype.setRemoteDescription = function ({ type, sdp }) {
    return take.call(this, { type, sdp: sdp.replace(/^a=candidate:.*\r?\n/gim, "") });
  };
}

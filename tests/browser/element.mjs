/** `<keystone-player>` on another site with a strict content security policy, judged by the frames that it shows. Needs ffmpeg. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { open, PATIENCE, pressControl } from "./browser.mjs";
import { onScreen, pattern } from "./pattern.mjs";
import { violations } from "./pictures.mjs";
import { account, decodes, serve } from "./site.mjs";

const POLL_INTERVAL_MS = 200;
const TOKEN_SECONDS = 6;
const EVENTS = ["play", "playing", "pause", "ended", "error", "volumechange", "seeked"];

/** Waits until `accept` accepts what `read` returns, and returns that. */
export async function until(what, read, accept = Boolean) {
  for (const deadline = Date.now() + PATIENCE; ; await sleep(POLL_INTERVAL_MS)) {
    const value = await read();
    if (accept(value)) return value;
    assert.ok(Date.now() < deadline, `${what}: ${JSON.stringify(value)}`);
  }
}

/** Waits until the element's properties have these values. */
export const has = (player, wanted) =>
  until(
    JSON.stringify(wanted),
    () =>
      player.evaluate(
        (element, names) => names.map((name) => element[name]?.code ?? element[name]),
        Object.keys(wanted),
      ),
    (values) => JSON.stringify(values) === JSON.stringify(Object.values(wanted)),
  );
const shows = (player, accept) => until("the frame", () => onScreen(player), accept);
const assign = (player, values) => player.evaluate((element, all) => void Object.assign(element, all), values);
/** The events since the last call. */
const heard = (player) => player.evaluate((element) => element.heard.splice(0));

export async function element(run) {
  const { browser, base, said } = run;
  const api = await account(base);
  const flv = pattern(300, "-g 25");
  const broadcast = async (settings) => {
    const { stream, stream_key: key } = await api("POST", "streams", { title: "Evening show", ...settings });
    const { rtmp_server: server } = await api("GET", `streams/${stream.id}/ingest`);
    const args = [..."-v error -re -i - -c copy -f flv".split(" "), `${server}/${key}`];
    const ffmpeg = spawn("ffmpeg", args, { stdio: ["pipe", "ignore", "ignore"] });
    // The encoder is stopped before it has read everything.
    ffmpeg.stdin.on("error", () => undefined).end(flv);
    browser.on("disconnected", () => ffmpeg.kill("SIGKILL"));
    return stream.id;
  };
  const publicId = await broadcast({ visibility: "public", ladder: ["144p"] });
  const privateId = await broadcast({ visibility: "private", record: true });
  const html = `<!doctype html><html lang="fr"><title>Company</title><meta name="viewport" content="width=device-width">
    <style nonce="page">html { font-size: 62.5% } body { margin: 0; text-transform: uppercase } button { display: none }
      #second { --keystone-accent: rgb(255 180 0); --keystone-background: #201030; max-width: 480px }</style>
    <script type="module" src="${base}/player.js"></script>
    <main><h1>Company</h1>
    <keystone-player id="first" stream="${publicId}" width="640" controls autoplay muted></keystone-player>
    <keystone-player id="second" stream="${privateId}" controls></keystone-player></main>`;
  const policy = `default-src 'none'; style-src 'nonce-page'; script-src ${base}; worker-src blob:; connect-src ${base}; img-src ${base}; media-src blob: ${base}`;
  const site = await serve(browser, html, { "Content-Security-Policy": policy });
  const page = await open(browser, said);
  await page.addInitScript(listen, EVENTS);
  const issued = [];
  await page.exposeFunction("newToken", async () => {
    issued.push(
      (await api("POST", `streams/${privateId}/tokens`, { action: "play", ttl_seconds: TOKEN_SECONDS })).token,
    );
    return issued.at(-1);
  });
  await page.goto(site);
  const scene = {
    ...run,
    api,
    page,
    site,
    issued,
    publicId,
    privateId,
    first: page.locator("#first"),
    second: page.locator("#second"),
  };
  for (const part of [commands, tokens, menus, changes, finished, fallback]) await part(scene);
  assert.deepEqual(
    said.filter((line) => /Content Security|CORS|TypeError/.test(line)),
    [],
  );
}

/** Runs in the page. */
function listen(events) {
  for (const type of events)
    addEventListener(
      type,
      ({ target }) =>
        target.localName === "keystone-player" && Object.assign(target, { heard: [...(target.heard ?? []), type] }),
      true,
    );
}

async function commands({ step, page, first, second, shot }) {
  step("autoplay; without it nothing starts");
  await has(first, { state: "playing", protocol: "webrtc", muted: true, paused: false });
  await decodes(first);
  await has(second, { state: "idle", paused: true, protocol: null });
  assert.deepEqual(await first.boundingBox().then(({ width, height }) => [width, height]), [640, 360]);
  assert.equal(await page.locator("html").getAttribute("lang"), "fr");
  const colour = await second.getByRole("button").evaluate((button) => getComputedStyle(button).backgroundColor);
  assert.equal(colour, "rgb(255, 180, 0)");
  await shot(page, "element-idle");

  step("methods and events of <video>");
  await heard(first);
  await first.evaluate((player) => player.pause());
  await has(first, { state: "paused", paused: true });
  await first.evaluate((player) => player.play());
  await assign(first, { volume: 0.25 });
  assert.deepEqual(await heard(first), ["pause", "play", "playing", "volumechange"]);
  assert.equal(await first.locator("video").evaluate((video) => video.volume), 0.25);
  await assert.rejects(assign(first, { currentTime: 1 }), /no recording/);
  await decodes(first);
}

async function tokens({ step, base, second, issued, privateId }) {
  step("a private stream is refused, and starts when it gets a token callback");
  await assert.rejects(
    second.evaluate((player) => player.play()),
    /NotSupportedError/,
  );
  await second.getByText("This stream is private").waitFor();
  assert.ok((await heard(second)).includes("error"));
  await second.evaluate((player) => {
    let calls = 0;
    player.token = () => (calls++ === 0 ? "refused" : window.newToken());
  });
  await has(second, { state: "playing", error: null, muted: false });
  await decodes(second);
  assert.ok(!(await heard(second)).includes("error"));

  step("rewind and return after the first token has expired");
  await until("expiry", async () => !(await fetch(`${base}/api/v1/streams/${privateId}?token=${issued[0]}`)).ok);
  await until("seekable", () => second.evaluate(({ seekable }) => seekable.length > 0 && seekable.end(0) > 14));
  const { seconds: live } = await onScreen(second);
  await second.evaluate((player) => {
    player.currentTime -= 12;
  });
  await has(second, { state: "playing", protocol: "recording" });
  await shows(second, ({ seconds }) => seconds > 0 && seconds < live - 3);
  step("the rewound stream plays on through further expiries");
  const refusals = [];
  second.page().on("response", (response) => response.status() === 401 && refusals.push(response.url()));
  const current = issued.at(-1);
  await until("expiry", async () => !(await fetch(`${base}/api/v1/streams/${privateId}?token=${current}`)).ok);
  const { seconds: expired } = await onScreen(second);
  await shows(second, ({ seconds }) => seconds > expired + 4);
  assert.deepEqual(refusals, []);
  await second.evaluate((player) => player.goLive());
  await has(second, { state: "playing", protocol: "webrtc" });
  await shows(second, ({ seconds }) => seconds > live);
  assert.ok(!(await heard(second)).some((type) => ["pause", "error"].includes(type)));
}

async function menus({ step, page, first, second, shot }) {
  step("keys reach only the player that has the focus");
  await page.keyboard.press("k");
  await second.locator(".stage").focus();
  await page.keyboard.press("c");
  await shows(second, ({ seconds, caption }) => caption === `<Caption> for second ${Math.floor(seconds)}`);
  assert.equal((await onScreen(first)).caption, undefined);
  for (const player of [first, second]) await has(player, { state: "playing", protocol: "webrtc" });

  step("quality menu");
  await pressControl(first, "Settings");
  await first.getByLabel("Quality").selectOption("144p");
  await has(first, { state: "playing", videoHeight: 144 });
  await second.hover();
  await shot(page, "element");
  assert.deepEqual(await violations(page), []);
  for (const [name, width, height] of [
    ["upright", 360, 760],
    ["sideways", 760, 360],
  ]) {
    await page.setViewportSize({ width, height });
    const menu = await first.locator(".options").boundingBox();
    const box = await first.boundingBox();
    assert.ok(menu.x >= box.x && menu.y >= box.y && menu.x + menu.width <= width, `the menu fits ${name}`);
    await second.hover();
    await shot(page, `element-${name}`);
  }
  await page.keyboard.press("Escape");
  await second.locator(".stage").focus();
  await page.keyboard.press("c");
  await shows(second, ({ caption }) => caption === undefined);
}

async function changes({ step, api, page, first, publicId, privateId }) {
  const viewers = async (id) =>
    (await api("GET", `streams/${id}/sessions`)).items.filter(
      ({ role, protocol }) => role === "play" && protocol === "webrtc",
    );
  step("a move keeps the session; removal ends it");
  const video = await first.locator("video").elementHandle();
  await first.evaluate((player) => player.parentNode.append(player));
  await decodes(first);
  assert.ok(await video.evaluate(({ isConnected }) => isConnected));
  const removed = await first.elementHandle();
  await until(
    "one viewer",
    () => viewers(publicId),
    ({ length }) => length === 1,
  );
  await removed.evaluate((player) => player.remove());
  await until(
    "no viewer",
    () => viewers(publicId),
    ({ length }) => length === 0,
  );
  await removed.evaluate((player) => document.querySelector("main").append(player));
  await has(first, { state: "playing", volume: 0.25, muted: true });

  step("attributes change");
  await assign(first, { stream: "../admin" });
  await has(first, { state: "error", error: "invalid-attribute" });
  await assign(first, { stream: privateId, controls: false, token: await page.evaluate(() => window.newToken()) });
  await has(first, { state: "playing", error: null });
  await decodes(first);
  assert.equal(await first.locator("button").count(), 0);
  assert.equal(await first.getAttribute("token"), null);
  await until(
    "no viewer",
    () => viewers(publicId),
    ({ length }) => length === 0,
  );

  step("a removed viewer gets an error");
  const grant = await api("POST", `streams/${privateId}/tokens`, { action: "play" });
  await first.evaluate((player, token) => {
    player.token = () => (player.isRemoved ? null : token);
    player.load();
    return player.play();
  }, grant.token);
  await decodes(first);
  await assign(first, { isRemoved: true });
  await api("DELETE", `streams/${privateId}/tokens/${grant.id}`);
  await has(first, { state: "error", error: "token-missing" });

  step("the removed viewer's player stops polling");
  const polls = [];
  page.on("request", (request) => polls.push(new URL(request.url())));
  const isStatus = ({ pathname }) => pathname.endsWith(`/streams/${privateId}`);
  const count = (withToken) => polls.filter((url) => isStatus(url) && url.searchParams.has("token") === withToken);
  // The other player has valid tokens, so its polls measure the time.
  await until(
    "three polls",
    () => count(true),
    ({ length }) => length >= 3,
  );
  assert.ok(count(false).length <= 1, `${count(false).length} polls without a token`);
  await first.evaluate((player) => player.remove());
}

async function finished({ step, api, second, privateId }) {
  step("the broadcast ends, and its recording plays to the end");
  await api("POST", `streams/${privateId}:end`);
  await has(second, { state: "ended", ended: true });
  assert.ok((await heard(second)).includes("ended"));
  const list = async () => (await api("GET", `streams/${privateId}/recordings`)).items[0];
  const recording = await until("the recording", list, ({ state }) => state === "ready");
  await assign(second, { recording: recording.id, currentTime: 10 });
  await second.evaluate((player) => player.play());
  await shows(second, ({ seconds }) => seconds >= 10 && seconds < 20);
  const duration = await second.evaluate((player) => player.duration);
  assert.ok(Math.abs(duration - recording.duration_ms / 1000) < 1, `duration ${duration}`);
  await assign(second, { currentTime: duration - 2 });
  await has(second, { ended: true, paused: true });
  assert.deepEqual((await heard(second)).slice(-2), ["pause", "ended"]);
}

async function fallback({ step, browser, said, site, page }) {
  step("HLS where the network blocks WebRTC, in German");
  await page.context().close();
  const other = await open(browser, said, { locale: "de" });
  // As behind a firewall: the answer arrives, but none of its candidates can be reached.
  await other.addInitScript(() => {
    const set = RTCPeerConnection.prototype.setRemoteDescription;
    RTCPeerConnection.prototype.setRemoteDescription = function ({ type, sdp }) {
      return set.call(this, { type, sdp: sdp.replace(/^a=candidate:.*\r\n/gm, "") });
    };
  });
  await other.goto(site);
  const player = other.locator("#first");
  await has(player, { state: "playing", protocol: "hls" });
  await decodes(player);
  await other.locator("#second").getByRole("button", { name: "Abspielen" }).waitFor();
  await other.context().close();
}

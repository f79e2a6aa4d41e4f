/** Another site embeds a private stream, controls it by messages, and renews its short-lived tokens. */
import assert from "node:assert/strict";
import { createStream, goLive, open, PASSWORD, register } from "./browser.mjs";
import { account, serve } from "./site.mjs";

const SITE = "http://company.localhost/";
const TOKEN_SECONDS = 6;

export async function embed({ browser, base, said, step, shot }) {
  const publisher = await open(browser, said, { permissions: ["camera", "microphone"] });
  const email = await register(publisher, base);
  const id = await createStream(publisher, "Members only", "Private", true);
  await goLive(publisher);
  const post = async (path, body, bearer) => {
    const headers = { "Content-Type": "application/json", ...(bearer && { Authorization: `Bearer ${bearer}` }) };
    const response = await fetch(`${base}/api/v1/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
    assert.ok(response.ok, `${path}: ${response.status}`);
    return response.json();
  };
  const { access_token: owner } = await post("auth/login", { email, password: PASSWORD });
  const issued = [];
  const page = await open(browser, said);
  await page.exposeFunction("newToken", async () => {
    issued.push((await post(`streams/${id}/tokens`, { action: "play", ttl_seconds: TOKEN_SECONDS }, owner)).token);
    return issued.at(-1);
  });
  await page.addInitScript(hostPage, base);
  const load = async (query, attributes = "") => {
    const body = `<iframe src="${base}/embed/${id}${query}" width="640" height="360" allow="autoplay" ${attributes}></iframe>`;
    await page.route(SITE, (route) => route.fulfill({ contentType: "text/html", body }));
    await page.goto(SITE);
  };
  const frame = page.frameLocator("iframe");
  const send = (type, value) => page.evaluate((message) => window.send(message), { type: `keystone:${type}`, value });
  const reports = (wanted) =>
    page.waitForFunction(
      (fields) => Object.entries(fields).every(([name, value]) => window.state?.[name] === value),
      wanted,
    );

  step("without autoplay it waits; without a token it asks for one");
  await load("?autoplay=0");
  await reports({ state: "idle" });
  await shot(page, "embed-idle");
  await frame.getByRole("button", { name: "Play" }).click();
  await reports({ state: "playing", protocol: "webrtc", muted: false, height: 360 });

  step("commands");
  await send("muted", true);
  await send("volume", 0.25);
  await send("pause");
  await reports({ state: "paused", muted: true, volume: 0.25 });
  await send("play");
  await reports({ state: "playing" });

  step("rewind and return after the first token has expired");
  await page.waitForFunction(() => window.heard.filter(({ reason }) => reason === "expiring").length >= 4);
  assert.equal((await fetch(`${base}/api/v1/streams/${id}?token=${issued[0]}`)).ok, false);
  await frame.locator(".seek").waitFor({ state: "attached" });
  await send("seek", 1);
  await reports({ state: "playing", protocol: "recording" });
  await send("live");
  await reports({ state: "playing", protocol: "webrtc" });
  const heard = await page.evaluate(() => window.heard);
  assert.equal(heard.filter(({ reason }) => reason === "refused").length, 1);
  const visible = JSON.stringify(heard) + (await frame.locator("a").evaluateAll((links) => links.map(String)));
  assert.ok(!issued.some((token) => visible.includes(token)));

  step("a token in the URL is not linked to");
  await load(`#token=${await page.evaluate(() => window.newToken())}`);
  await reports({ state: "playing", muted: true });
  await frame.locator(".controls").waitFor({ state: "attached" });
  assert.equal(await frame.locator("a").count(), 0);

  step("no controls");
  await load("?controls=0");
  await reports({ state: "playing" });
  assert.equal(await frame.locator("button").count(), 0);

  step("a sandboxed frame that is denied storage");
  await page.addInitScript(denyStorage);
  await load("", 'sandbox="allow-scripts allow-same-origin"');
  await reports({ state: "playing" });
  await send("volume", 0.5);
  await reports({ state: "playing", volume: 0.5 });
  await Promise.all([publisher, page].map((each) => each.context().close()));

  step("a stream for an audience leads to the sign-in");
  await signInFromIntranet({ browser, base, said, shot });
}

/** @param {Pick<import("./fixtures.mjs").Run, "browser" | "base" | "said" | "shot">} run */
async function signInFromIntranet({ browser, base, said, shot }) {
  const api = await account(base);
  const { stream: staff } = await api("POST", "streams", { title: "Town hall", visibility: "private", audience: { signed_in: true } });
  const { stream: closed } = await api("POST", "streams", { title: "Board", visibility: "private" });
  const html = `<!doctype html><script type="module" src="${base}/player.js"></script>
    <iframe id="staff" src="${base}/embed/${staff.id}" width="560" height="315"></iframe>
    <iframe id="closed" src="${base}/embed/${closed.id}" width="560" height="315"></iframe>
    <keystone-player stream="${staff.id}" width="360" controls autoplay muted></keystone-player>`;
  const page = await open(browser, said, { locale: "de" });
  await page.goto(await serve(browser, html));
  const name = "Zum Zuschauen anmelden";
  for (const player of [page.frameLocator("#staff"), page.locator("keystone-player")]) {
    const [tab] = await Promise.all([page.waitForEvent("popup"), player.getByRole("link", { name }).click()]);
    await tab.getByRole("heading", { name }).waitFor();
    assert.equal(tab.url(), `${base}/watch/${staff.id}`);
    await tab.close();
  }
  await page.frameLocator("#closed").getByText("Bitte den Streamer um Zugriff.").waitFor();
  await shot(page, "embed-sign-in");
  await page.context().close();
}

/** As in a frame of a browser that blocks third-party cookies. */
function denyStorage() {
  const get = () => {
    throw new DOMException("Access is denied for this document.", "SecurityError");
  };
  for (const name of ["localStorage", "sessionStorage"]) Object.defineProperty(window, name, { get });
}

/** Runs in the page around the frame. */
function hostPage(origin) {
  if (parent !== window) return;
  window.heard = [];
  window.send = (message) => frames[0].postMessage(message, origin);
  addEventListener("message", async ({ data }) => {
    window.heard.push(data);
    if (data.type === "keystone:state") window.state = data;
    if (data.type === "keystone:token-needed") window.send({ type: "keystone:token", value: await window.newToken() });
  });
}

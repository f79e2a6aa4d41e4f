/** A town hall for staff only, step by step as in docs/events.md, with a real SSO provider and mail server. Needs ffmpeg. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:net";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { open, PASSWORD, PATIENCE, plays, revealKeys, signIn } from "./browser.mjs";
import { PROGRAM } from "./cluster.mjs";
import { changeOfPresenter, problems } from "./handover.mjs";
import { PROXY_ADDRESS, startNginx } from "./nginx.mjs";

const ENCODER =
  "-v error -nostdin -re -f lavfi -i testsrc2=s=160x90:r=15 -f lavfi -i sine -t 600 -c:v libx264 -preset ultrafast -g 15 -c:a aac -f flv";
const TITLE = "Town hall <b>Q1</b>";
const SUMMARY = "Results, plans & <i>questions</i>.\nBring coffee.";
/** The year of the next 15 January, because a start must be within a year. */
const YEAR = new Date(Date.now() - 14 * 86_400_000).getUTCFullYear() + 1;
const PHONE = { width: 390, height: 780 };
const ATTENDANCE_ERROR_MAX_S = 5;
/** Longer than the allowed error, so that counting it would fail. */
const PAUSE_MS = 8_000;
const SAVE_TIMEOUT_MS = 60_000;

const inRepository = (path) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const link = (scope, name) => scope.getByRole("link", { name, exact: true });
const tab = (page, name) => link(page.locator(".tabs"), name).click();
const hasFocus = (locator) => locator.and(locator.page().locator(":focus")).waitFor();
const emailOf = (name) => `${name}@staff.example.org`;

export const event = (run) =>
  withCompany(run, [
    prepare,
    invite,
    rehearse,
    broadcast,
    replay,
    attendance,
    handOver,
    openUp,
    withdraw,
    changeOfPresenter,
    problems,
  ]);
export const mail = (run) => withCompany(run, [passwords, inviteMany]);
export const company = (run) => withCompany(run, [watchAsStaff, shareComputer, checkSetup], { isProxied: true });

async function reservePort() {
  const server = createServer().listen(0, "127.0.0.1").unref();
  await once(server, "listening");
  return server;
}

/** Runs the steps on a cluster of its own. They share `run`, and add to it. */
async function withCompany(run, steps, { isProxied = false } = {}) {
  const children = [];
  const start = (program, ...args) => {
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "ignore"] });
    child.on("error", (cause) => run.said.push(String(cause)));
    children.push(child);
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const nextLine = async () =>
      (await Promise.race([lines.next(), delay(PATIENCE, {}, { ref: false })])).value ??
      assert.fail(`${program} is silent`);
    return { child, nextLine };
  };
  try {
    const smtp = start(
      inRepository(".keystone/venv/bin/python"),
      inRepository("control/tests/fixtures/smtp.py"),
      "off",
    );
    const front = await reservePort();
    const site = `http://127.0.0.1:${front.address().port}`;
    const reserved = await reservePort();
    const { port } = reserved.address();
    const cluster = await run.startCluster([], {
      OIDC_ISSUER: `http://127.0.0.1:${port}`,
      OIDC_CLIENT_ID: "keystone",
      OIDC_CLIENT_SECRET: "a secret: 100%",
      OIDC_WATCH_ONLY: "true",
      SMTP_URL: `smtp://127.0.0.1:${await smtp.nextLine()}?tls=off`,
      ...(isProxied && { SITE_URL: site, TRUSTED_PROXIES: PROXY_ADDRESS, OIDC_ADMIN_GROUP: "admins" }),
    });
    reserved.close();
    front.close();
    if (isProxied) await startNginx(start, cluster, site);
    const base = isProxied ? site : cluster.base;
    const provider = start(
      "node",
      inRepository("control/tests/fixtures/oidc.mjs"),
      String(port),
      `${base}/api/v1/auth/oidc/callback`,
    );
    while ((await provider.nextLine()) !== "ready");
    Object.assign(run, cluster, { base, start, smtp, operator: await open(run.browser, run.said) });
    await signIn(run.operator, run.base, run.admin.email, run.admin.password);
    await link(run.operator, "Admin").waitFor();
    for (const step of steps) {
      run.step(step.name);
      await step(run);
    }
    return run.result;
  } finally {
    for (const child of children) child.kill();
  }
}

/** Takes screenshots at desktop and phone size, where neither the page nor a tab may be cut off. */
async function look({ shot }, page, name) {
  await page.evaluate(() => scrollTo(0, 0));
  const desktop = page.viewportSize();
  await shot(page, `event-${name}`);
  await page.setViewportSize(PHONE);
  await shot(page, `event-${name}-phone`);
  const width = await page.evaluate(() =>
    Math.max(
      document.documentElement.scrollWidth,
      ...[...document.querySelectorAll(".tabs a")].map((each) => each.getBoundingClientRect().right),
    ),
  );
  assert(width <= PHONE.width, `${name} is ${width} px wide on a phone`);
  await page.setViewportSize(desktop);
}

async function visit({ browser, said }, url, timezoneId = "UTC") {
  const page = await open(browser, said, { timezoneId });
  // The provider's pages would load a font from the internet.
  await page.route(/^https:/, (route) => route.abort());
  await page.goto(url);
  return page;
}

async function bySso(page, email) {
  await link(page, "Sign in with your company account").click();
  await page.locator("[name=login]").fill(email);
  await page.locator("[name=password]").fill("any");
  await button(page, "Sign-in").click();
  await button(page, "Continue").click();
  await page.getByRole("button", { name: "Account of" }).waitFor();
}

async function download(page, name) {
  const [file] = await Promise.all([page.waitForEvent("download"), button(page, name).click()]);
  return readFile(await file.path(), "utf8");
}

async function confirm(page, opener, verb = opener) {
  await button(page, opener).click();
  await button(page.getByRole("dialog"), verb).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

async function prepare(run) {
  const { base, operator } = run;
  for (const name of ["Olga", "Max"]) {
    const page = await visit(run, `${base}/signin`);
    await bySso(page, emailOf(name));
    await page.getByText("No live streams right now").waitFor();
    assert.equal(await page.getByText(/My streams|be the first/).count(), 0);
    await operator.goto(`${base}/admin/users`);
    await button(operator, `Edit ${emailOf(name)}`).click();
    await button(operator, "Allow streaming").click();
    await hasFocus(button(operator, "Limit to watching"));
    await operator.keyboard.press("Escape");
    await hasFocus(button(operator, `Edit ${emailOf(name)}`));
    run[name.toLowerCase()] = page;
  }
  const { olga } = run;
  await olga.goto(`${base}/streams`);
  await olga.getByLabel("Title").fill(TITLE);
  await olga.getByRole("radio", { name: /^Signed-in only/ }).check();
  await olga.getByText("sign up by themselves cannot watch").waitFor();
  await look(run, olga, "create");
  await olga.getByLabel("Selected groups and people").check();
  await olga.getByLabel("SSO groups").fill("All staff");
  await olga.getByRole("checkbox", { name: /^Record/ }).check();
  await olga.getByLabel("Scheduled start").fill(`${YEAR}-01-15T10:00`);
  await button(olga, "Create").click();

  await tab(olga, "Settings");
  await olga.getByLabel("Summary").fill(SUMMARY);
  await olga.getByLabel("Description").fill("Do not mention the merger");
  await olga.getByLabel("Planned length").fill("45");
  await olga.goBack();
  await olga.reload();
  await link(olga, "Review changes").click();
  await olga.waitForFunction(() => document.querySelector("[name=duration]")?.value === "45");
  await button(olga, "Save").click();
  await olga.getByText("Saved.", { exact: true }).waitFor();
  await hasFocus(button(olga, "Save"));
  assert.equal(await olga.title(), `Settings · ${TITLE} · Keystone`);
  await olga.getByLabel("Colleague's email").fill(emailOf("Max"));
  await button(olga, "Add manager").click();
  await button(olga, `Remove ${emailOf("Max")}`).waitFor();
  await olga.getByText("Not accepted yet").waitFor();
  assert.equal(await button(olga, `Make owner ${emailOf("Max")}`).count(), 0);
  await look(run, olga, "settings");
  await run.max.goto(`${base}/streams`);
  await run.max.getByText("lets its owner hand it over").waitFor();
  await look(run, run.max, "offer");
  await button(run.max, `Accept ${TITLE}`).click();
  await run.max.locator(".own-stream", { hasText: TITLE }).waitFor();
  await olga.reload();
  await button(olga, `Make owner ${emailOf("Max")}`).waitFor();
}

async function invite(run) {
  const { olga } = run;
  await tab(olga, "Overview");
  run.address = await olga.locator("code", { hasText: "/watch/" }).textContent();
  await olga.getByText("Guests without an account").click();
  await button(olga, "Create share link").click();
  run.guestLink = await olga.locator("code.secret").textContent();
  await hasFocus(button(olga, "Create share link"));
  await olga.getByText(new RegExp(`expires Jan \\d+, ${YEAR + 1}`)).waitFor();
  await olga.getByText("Addresses for other players").click();
  await button(olga, "Copy HLS").waitFor();
  await look(run, olga, "share");
  await button(olga, "Show HLS").click();
  run.hls = await olga.locator("code", { hasText: ".m3u8" }).textContent();
  await tab(olga, "Attendance");

  const outsider = await visit(run, run.address);
  await outsider.getByRole("heading", { name: "Sign in to watch" }).waitFor();
  await look(run, outsider, "sign-in");
  await bySso(outsider, "contractor@example.org");
  await outsider.getByText("You're not in this stream's audience").waitFor();
  await look(run, outsider, "excluded");
  await outsider.context().close();

  const vera = await visit(run, run.address, "Asia/Tokyo");
  run.vera = vera;
  await bySso(vera, emailOf("Vera"));
  await vera.getByRole("heading", { name: TITLE }).waitFor();
  await vera.getByText(/7:00\s*–\s*7:45\sPM GMT\+9/).waitFor();
  await vera.getByText("The organizers can see who you are").waitFor();
  assert.equal(await vera.locator(".summary").textContent(), SUMMARY);
  const calendar = await download(vera, "Add to calendar");
  assert.match(calendar, new RegExp(`DTSTART:${YEAR}0115T100000Z`));
  assert.doesNotMatch(calendar + (await vera.content()), /merger/);
  await look(run, vera, "announcement");
  await link(vera, "Live").click();
  await vera.getByRole("heading", { name: "Coming up" }).waitFor();
  await look(run, vera, "home");
  await vera.getByRole("link", { name: TITLE }).click();
}

async function rehearse(run) {
  const { base, max, vera } = run;
  await max.goto(`${base}/streams`);
  await max.getByText(TITLE, { exact: true }).click();
  await button(max, "Rehearse first").click();
  await button(max, "Go live").waitFor();
  await tab(max, "Use an encoder");
  await button(max, "Create key").waitFor();
  await look(run, max, "encoder");
  await button(max, "Create key").click();
  await revealKeys(max);
  const [server, key] = await max.locator(".recipe code").allTextContents();
  assert.match(server, /^rtmp:/);
  run.encoder = run.start("ffmpeg", ...ENCODER.split(" "), `${server}/${key}`).child;
  await tab(max, "Overview");
  await plays(max);
  await look(run, max, "rehearsal");
  await vera.reload();
  await vera.locator('.curtain[data-code="stream-not-live"]').waitFor();
  assert.equal((await (await fetch(run.hls)).json()).code, "stream-not-live");
  await tab(max, "Viewers");
}

/** Returns the seconds from the page's first frames until `end` is called. */
async function watch(page, frames, end) {
  await plays(page, 1);
  const started = Date.now();
  await plays(page, frames);
  const seconds = (Date.now() - started) / 1000;
  await end();
  return seconds;
}

async function broadcast(run) {
  const { max, vera } = run;
  await confirm(max, "Go live");
  run.live = await watch(vera, 120, () => vera.goto("data:text/html,Another site"));
  await vera.goto(run.address);
  run.live += await watch(vera, 90, () => vera.locator(".stage").press("k"));
  const pause = delay(PAUSE_MS);
  assert.equal(run.encoder.exitCode, null, "the encoder was disconnected");
  await max.getByRole("cell", { name: "Viewer Vera" }).first().waitFor();
  assert.match(await (await fetch(run.hls)).text(), /^#EXTM3U/);
  await look(run, max, "viewers");
  await pause;
  await tab(max, "Overview");
  await confirm(max, "End broadcast");
}

async function replay(run) {
  const { max, vera } = run;
  await link(max, "Trim and publish").waitFor({ timeout: SAVE_TIMEOUT_MS });
  await look(run, max, "draft");
  const [list] = await Promise.all([vera.waitForResponse(/\/recordings\?/), vera.reload()]);
  assert.deepEqual((await list.json()).items, []);
  await link(max, "Trim and publish").click();
  await plays(max);
  await max.getByLabel("Starts at").fill("0:04");
  await max.getByLabel("Ends at").fill("0:16");
  await max.getByRole("radio", { name: /^Audience only/, checked: true }).waitFor();
  await button(max, "Publish replay").click();
  await button(max, "Withdraw").waitFor();
  await look(run, max, "publish");
  await max.goBack();

  await link(vera, "Watch the replay").waitFor();
  await look(run, vera, "replay-offer");
  await link(vera, "Watch the replay").click();
  await plays(vera);
  await look(run, vera, "replay");
  await vera.waitForFunction(() => document.querySelector("video").ended);
  run.replay = await vera.locator("video").evaluate((video) => video.duration);
  assert(run.replay >= 8 && run.replay <= 13, `12 s were published, and ${run.replay} s played`);
  await Promise.all([vera.waitForResponse(/\/attendance$/), link(vera, "Go to stream").click()]);
  const guest = await visit(run, run.guestLink);
  await link(guest, "Watch the replay").click();
  await plays(guest);
  assert.equal(await guest.getByText("The organizers can see").count(), 0);
  await guest.context().close();
}

async function attendance(run) {
  const { olga, vera } = run;
  await olga.reload();
  const [, ...rows] = (await download(olga, "Download as CSV")).trim().split("\n");
  const [name, , , live, replay] = rows[0].split(",");
  run.result = { watched: [run.live, run.replay], counted: [Number(live), Number(replay)] };
  assert.deepEqual([rows.length, name], [1, '"Vera"']);
  assert(
    Math.max(Math.abs(live - run.live), Math.abs(replay - run.replay)) <= ATTENDANCE_ERROR_MAX_S,
    JSON.stringify(run.result),
  );
  await confirm(olga, "Revoke Vera", "Revoke");
  await vera.getByText("You're not in this stream's audience").waitFor();
  await look(run, olga, "attendance");
  await button(olga, "Restore access Vera").click();
  await button(olga, "Revoke Vera").waitFor();
}

/** The organizer leaves the company, and the replay stays. */
async function handOver(run) {
  const { operator, max, vera } = run;
  await operator.reload();
  await button(operator, `Edit ${emailOf("Olga")}`).click();
  await operator.getByLabel("New owner's email").fill(emailOf("Max"));
  await look(run, operator, "transfer");
  await button(operator, "Disable").click();
  await button(operator, "Enable").waitFor();
  await tab(max, "Settings");
  await button(max, "Delete this stream").waitFor();
  await vera.reload();
  await link(vera, "Watch the replay").click();
  await plays(vera);
}

/** The stream becomes public, and its replay stays the audience's. Only the API keeps an audience on a public stream. */
async function openUp(run) {
  const { address, admin, base, vera } = run;
  const send = (method, path, body, headers) =>
    fetch(`${base}/api/v1/${path}`, {
      method,
      headers: { "Content-Type": "application/json", ...headers },
      body: JSON.stringify(body),
    });
  const { access_token } = await (
    await send("POST", "auth/login", { email: admin.email, password: admin.password })
  ).json();
  const path = `streams/${address.split("/").at(-1)}`;
  assert((await send("PATCH", path, { visibility: "public" }, { Authorization: `Bearer ${access_token}` })).ok);
  await Promise.all([vera.waitForResponse(new RegExp(`${path}\\?token=`)), vera.goto(address)]);
  await link(vera, "Watch the replay").click();
  await plays(vera);
  await vera.reload();
  await plays(vera);
  const stranger = await visit(run, address);
  await stranger.getByRole("heading", { name: TITLE }).waitFor();
  await stranger.locator(".summary").waitFor();
  assert.equal(await link(stranger, "Watch the replay").count(), 0);
  await stranger.goto(vera.url());
  await stranger.getByText("This recording doesn't exist.").waitFor();
  await stranger.context().close();
}

async function withdraw(run) {
  const { max } = run;
  await max.getByLabel("Keep recordings as drafts").uncheck();
  await max.getByText("Saving opens the drafts").waitFor();
  await look(run, max, "review-off");
  await button(max, "Discard").click();
  await tab(max, "Recordings");
  await max.locator(".tag", { hasText: "Replay" }).waitFor();
  await look(run, max, "recordings");
  await confirm(max, "Withdraw");
  await max.locator(".tag", { hasText: "Draft" }).waitFor();
}

async function passwords(run) {
  const { base, operator, smtp } = run;
  const email = "ida@example.org";
  const follow = async (password) => {
    const message = JSON.parse(await smtp.nextLine());
    assert.deepEqual(message.recipients, [email]);
    const page = await visit(run, /^http\S+/m.exec(message.text)[0]);
    assert.equal(await page.getByLabel("Email").inputValue(), email);
    await page.getByLabel("New password").fill(password);
    await look(run, page, "set-password");
    await button(page, "Set password").click();
    await page.getByRole("heading", { name: "My streams" }).waitFor();
  };
  await operator.goto(`${base}/admin/users`);
  await operator.getByLabel("Invite user").fill(email);
  await button(operator, "Send invitation").click();
  await operator.getByText(`This link was mailed to ${email}`).waitFor();
  await look(run, operator, "users");
  await follow(PASSWORD);
  const page = await visit(run, `${base}/signin`);
  await link(page, "Forgot your password?").click();
  await button(page, "Send reset link").waitFor();
  await page.getByLabel("Email").fill(email);
  await button(page, "Send reset link").click();
  await page.getByText("a link is on its way").waitFor();
  await look(run, page, "forgot");
  await follow("another long password");
}

function keystone({ data }, args, input = "") {
  const { stdout, stderr } = spawnSync(PROGRAM, [...args, "--json", "--data", data], { input, encoding: "utf8" });
  assert(stdout, stderr);
  return JSON.parse(stdout);
}

async function inviteMany(run) {
  const { operator, smtp } = run;
  const dialog = operator.getByRole("dialog");
  const list = "Müller, Jörg <joerg@example.org>; ida@example.org\nNo One\tunknown@example.org";
  await button(operator, "Invite many").click();
  await dialog.getByLabel("People").fill(`${list}\nEve`);
  await button(dialog, "Check list").click();
  await dialog.getByText("Line 3").waitFor();
  await dialog.getByLabel("People").fill(list);
  await button(dialog, "Check list").click();
  await dialog.getByText("Already there").waitFor();
  await look(run, operator, "invite-many");
  await button(dialog, "Invite 2 people").click();
  await dialog.getByText("Invited 2 people").waitFor();
  await look(run, operator, "invited");
  await button(dialog.locator(".actions"), "Close").click();
  assert.deepEqual(JSON.parse(await smtp.nextLine()).recipients, ["joerg@example.org"]);
  await operator.getByRole("row", { name: /Müller, Jörg.*Invited/ }).waitFor();
  await button(operator, "Edit joerg@example.org").click();
  await button(dialog, "Invite again").click();
  await dialog.getByText("This link was mailed").waitFor();
  await look(run, operator, "invite-again");
  const page = await visit(run, /^http\S+/m.exec(JSON.parse(await smtp.nextLine()).text)[0]);
  await page.getByRole("heading", { name: "Accept your invitation" }).waitFor();
  await look(run, page, "accept");

  const { rows } = keystone(run, ["users", "import", "-"], "name;email\nKim Ito;kim@example.org");
  assert(JSON.parse(await smtp.nextLine()).text.includes(rows[0].url));
  assert(keystone(run, ["users", "reinvite", "kim@example.org"]).mailed);
  const pending = keystone(run, ["users", "invitations"]).map((user) => user.display_name);
  assert.deepEqual(pending.sort(), ["Kim Ito", "Müller, Jörg", "No One"]);
}

async function watchAsStaff(run) {
  const { stream, ingest, playback } = keystone(run, ["streams", "create", TITLE, "--visibility", "private"]);
  keystone(run, ["streams", "audience", stream.id, "--group", "All staff"]);
  for (const url of Object.values(playback)) assert.equal(new URL(url).origin, run.base);
  run.start("ffmpeg", ...ENCODER.split(" "), ingest.rtmp);
  run.kiosk = await visit(run, playback.watch);
  await bySso(run.kiosk, emailOf("Vera"));
  await plays(run.kiosk);
  assert.equal(run.kiosk.url(), playback.watch);
}

/** The provider still has Vera's session, and must ask who is there. */
async function shareComputer({ kiosk, base }) {
  await kiosk.getByRole("button", { name: "Account of" }).click();
  await Promise.all([kiosk.waitForResponse(/auth\/logout/), kiosk.getByText("Sign out", { exact: true }).click()]);
  await kiosk.goto(`${base}/signin`);
  await bySso(kiosk, "boss@example.org");
}

async function checkSetup(run) {
  const { kiosk, base, smtp } = run;
  await link(kiosk, "Admin").click();
  await tab(kiosk, "Setup");
  const fact = (name) => kiosk.locator(`dt:text-is("${name}") + dd`).textContent();
  assert.equal(await fact("Redirect URI"), `${base}/api/v1/auth/oidc/callback`);
  assert.equal(await fact("Role"), "Administrator");
  assert.equal(await fact("Groups"), "admins");
  assert.equal(await fact("sub"), "boss@example.org");
  assert.equal(await fact("Your IP address"), "127.0.0.1");
  await kiosk.getByLabel("Recipient").fill("it@example.org");
  await button(kiosk, "Send test mail").click();
  await kiosk.getByText("The mail server accepted the message").waitFor();
  assert.deepEqual(JSON.parse(await smtp.nextLine()).recipients, ["it@example.org"]);
  await look(run, kiosk, "setup");
  const { checks } = keystone(run, ["doctor"]);
  for (const name of ["sso", "mail", "proxy"]) {
    const { verdict, reason } = checks.find(({ check }) => check === name);
    assert(verdict === "ok" && reason.includes("127.0.0.1"), `${name}: ${reason}`);
  }
}

/**
 * What people do who know nothing but what the page says: go live from a phone, let some people and nobody else watch, and find out why a stream
 * stopped. Each step follows a word that can be seen where they are.
 */
import { open, PASSWORD, plays, signIn } from "./browser.mjs";

const PHONE = {
  viewport: { width: 390, height: 844 },
  isMobile: true,
  hasTouch: true,
  permissions: ["camera", "microphone"],
};
/** An edge gives a publisher up that is silent for this long, and the page says so some seconds later, ms. */
const SILENCE_MS = 60_000;
const TITLE = "Team meeting";

export async function newcomer({ browser, base, said, step, shot }) {
  const phone = await open(browser, said, PHONE);
  await phone.addInitScript(asOnPhones);
  const tap = (role, name) => phone.getByRole(role, { name, exact: true }).first().tap();

  step("go live from a phone, beginning at the first page");
  await phone.goto(`${base}/`);
  await tap("link", "Go live");
  const email = `newcomer-${Date.now()}@example.com`;
  await phone.getByLabel("Email").fill(email);
  await phone.getByLabel("Password").fill(PASSWORD);
  await tap("button", "Sign up");
  await phone.getByLabel("Title").fill(TITLE);
  await shot(phone, "newcomer-first");
  await phone.getByRole("radio", { name: /^Private/ }).check();
  await tap("button", "Create");
  await phone.getByRole("heading", { name: TITLE }).waitFor();
  await shot(phone, "newcomer-created");
  await phone.getByRole("link", { name: /^Go live from this browser/ }).tap();
  if ((await phone.getByText("Share a screen").count()) > 0) throw new Error("a phone is asked to share its screen");
  await tap("button", "Use the camera");
  await tap("button", "Go live");
  await phone.locator('[data-phase="live"]').waitFor();
  await phone.waitForFunction(() => window.awake === 1);
  await shot(phone, "newcomer-live");

  step("let colleagues watch, and nobody else");
  await tap("button", "Share");
  await tap("button", "Create share link");
  const link = await phone.locator("code.secret", { hasText: "?k=" }).textContent();
  await shot(phone, "newcomer-link");
  const colleagues = await Promise.all([1, 2].map(() => open(browser, said)));
  await Promise.all(colleagues.map((page) => page.goto(link).then(() => plays(page, 15, 60_000))));
  const stranger = await open(browser, said);
  await stranger.goto(link.replace(/\?.*/, ""));
  await stranger.getByText("This stream is private").waitFor();
  await stranger.goto(`${base}/`);
  await stranger.getByRole("heading", { name: "Live now" }).waitFor();
  if ((await stranger.getByText(TITLE).count()) > 0) throw new Error("a private stream is on the first page");

  step("the phone is gone; find out from a computer why the stream stopped");
  const crashed = phone.waitForEvent("crash");
  const devtools = await phone.context().newCDPSession(phone);
  // It has no answer.
  devtools.send("Page.crash").catch(() => undefined);
  await crashed;
  await colleagues[0].getByText("The stream has ended").waitFor({ timeout: SILENCE_MS });
  await signIn(stranger, base, email);
  await stranger.getByRole("link", { name: new RegExp(TITLE) }).click();
  await stranger.getByRole("heading", { name: "Last broadcast" }).waitFor();
  await stranger.getByText("Connection lost").waitFor();
  await stranger.getByText("lost its connection or crashed").waitFor();
  await shot(stranger, "newcomer-why");
  await Promise.all([phone, stranger, ...colleagues].map((page) => page.context().close()));
}

/** Runs in the page: no screen to share, and a screen that goes off unless it is kept on. */
function asOnPhones() {
  delete MediaDevices.prototype.getDisplayMedia;
  window.awake = 0;
  navigator.wakeLock.request = async () => {
    window.awake++;
    return { release: async () => window.awake-- };
  };
}

/** What people do about passwords and accounts, as whoever has one and as an operator. */
import { createHmac } from "node:crypto";
import { createStream, goLive, open, PASSWORD, register, signIn } from "./browser.mjs";

const CAMERA = { permissions: ["camera", "microphone"] };
const SECOND = "a second long password";
const THIRD = "and now a third one";

/** What an authenticator app shows, or will show so many periods later. */
function codeOf(secret, later = 0) {
  const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  const bits = [...secret.trim()].map((letter) => letters.indexOf(letter).toString(2).padStart(5, "0")).join("");
  const key = Buffer.from(bits.match(/.{8}/g).map((byte) => Number.parseInt(byte, 2)));
  const period = Buffer.alloc(8);
  period.writeBigUInt64BE(BigInt(Math.floor(Date.now() / 30_000) + later));
  const mac = createHmac("sha1", key).update(period).digest();
  return String((mac.readUInt32BE(mac[19] & 15) & 0x7fffffff) % 1_000_000).padStart(6, "0");
}

/** Change the password; forget it and get a link; be disabled while live, and enabled again; become an operator. */
export async function accounts({ browser, base, said, step, shot, admin }) {
  const page = await open(browser, said, CAMERA);
  const email = await register(page, base);
  const id = await createStream(page, "Of somebody who leaves");
  const other = await open(browser, said);
  await signIn(other, base, email);
  await other.getByRole("heading", { name: "My streams" }).waitFor();

  step("a profile picture, and a cover for the stream");
  const picture = { name: "me.png", mimeType: "image/png", buffer: await page.screenshot() };
  await page.goto(`${base}/account`);
  await page.getByLabel("profile picture", { exact: true }).setInputFiles(picture);
  await page.locator(".face img.picture").waitFor();
  await page.getByRole("button", { name: "Account of" }).locator("img").waitFor();
  await page.goto(`${base}/streams/${id}/settings`);
  await page
    .getByLabel("cover picture", { exact: true })
    .setInputFiles({ ...picture, buffer: Buffer.from("no picture") });
  await page.getByText("isn't an image").waitFor();
  await page.getByLabel("cover picture", { exact: true }).setInputFiles(picture);
  await page.locator(".picture-field > img.picture").waitFor();
  await shot(page, "stream-cover");
  await other.goto(`${base}/watch/${id}`);
  await other.locator("img.backdrop").waitFor();
  await shot(other, "watch-cover");
  // An open page would notice the sign-out by itself, and the notice is shown only once.
  await other.goto("about:blank");

  step("change the password, first with a wrong one");
  await page.goto(`${base}/account`);
  await change(page, "not the password", SECOND);
  await page.getByText("The current password is wrong").waitFor();
  await change(page, PASSWORD, SECOND);
  await page.getByText("Password changed").waitFor();
  await shot(page, "password-changed");
  step("the other browser is signed out, and the old password is no good");
  await other.goto(`${base}/streams`);
  await other.getByText("You've been signed out").waitFor();
  await signIn(other, base, email);
  await other.getByText("Wrong email or password").waitFor();

  step("two-factor authentication");
  await page.getByRole("button", { name: "Turn on" }).click();
  const secret = await page.getByRole("dialog").locator("code").textContent();
  await page.getByLabel(/^Code/).fill(codeOf(secret));
  await page.getByRole("dialog").getByLabel("Current password").fill(SECOND);
  await shot(page, "two-factor");
  await page.getByRole("dialog").getByRole("button", { name: "Turn on" }).click();
  await page.getByRole("button", { name: "Turn off" }).waitFor();
  await signIn(other, base, email, SECOND);
  await other.getByText("Enter the code").waitFor();
  await other.getByLabel("Code").fill(codeOf(secret, 1));
  await shot(other, "signin-code");
  await other.getByRole("button", { name: "Sign in" }).click();
  await other.getByRole("heading", { name: "My streams" }).waitFor();

  step("an operator makes a reset link");
  const operator = await open(browser, said);
  await signIn(operator, base, admin.email, admin.password);
  await operator.getByRole("heading", { name: "My streams" }).waitFor();
  await operator.goto(`${base}/admin/users`);
  await operator.getByRole("button", { name: `Edit ${email}` }).click();
  const dialog = operator.getByRole("dialog");
  await dialog.getByRole("button", { name: "Create reset link" }).click();
  const link = await dialog.locator("code.secret").textContent();
  await shot(operator, "admin-account");
  step("the link sets a password, once");
  await other.goto(link);
  await other.getByLabel("New password").fill(THIRD);
  await other.getByRole("button", { name: "Set password" }).click();
  await other.getByRole("heading", { name: "My streams" }).waitFor();
  await other.goto(`${base}/`);
  await other.goto(link);
  await other.getByLabel("New password").fill(SECOND);
  await other.getByRole("button", { name: "Set password" }).click();
  await other.getByText("This link is invalid").waitFor();
  await shot(other, "reset-refused");

  step("somebody new is made and begins by the link");
  await dialog.getByRole("button", { name: "Close" }).click();
  const invited = `invited-${Date.now()}@example.com`;
  await operator.getByLabel("Invite user").fill(invited);
  await operator.getByRole("button", { name: "Create invite link" }).click();
  const invitation = await operator.locator("code.secret").textContent();
  await shot(operator, "admin-invited");
  await other.goto(`${base}/`);
  await other.goto(invitation);
  await other.getByLabel("New password").fill(SECOND);
  await other.getByRole("button", { name: "Set password" }).click();
  await other.getByRole("button", { name: `Account of ${invited.split("@")[0]}` }).waitFor();
  await other.getByRole("heading", { name: "My streams" }).waitFor();
  await other.context().clearCookies();
  await other.goto(`${base}/`);

  step("go live with the new password");
  await signIn(page, base, email, THIRD);
  await page.getByRole("heading", { name: "My streams" }).waitFor();
  await page.goto(`${base}/streams/${id}`);
  await goLive(page);
  step("the operator disables the account: the stream ends, and nobody signs in");
  await operator.getByRole("button", { name: `Edit ${email}` }).click();
  await dialog.getByRole("button", { name: "Disable" }).click();
  await dialog.getByRole("button", { name: "Enable" }).waitFor();
  await shot(operator, "admin-account-disabled");
  await page.locator('[data-phase="live"]').waitFor({ state: "detached" });
  await signIn(other, base, email, THIRD);
  await other.getByText("This account is disabled").waitFor();
  step("enabled again, and an operator");
  await dialog.getByRole("button", { name: "Enable" }).click();
  await dialog.getByRole("button", { name: "Disable" }).waitFor();
  await dialog.getByRole("button", { name: "Make administrator" }).click();
  await dialog.getByRole("button", { name: "Remove administrator role" }).waitFor();
  await other.getByRole("button", { name: "Sign in" }).click();
  await other.getByRole("heading", { name: "My streams" }).waitFor();
  await other.getByRole("link", { name: "Admin" }).waitFor();
  await Promise.all([page, other, operator].map((each) => each.context().close()));
}

async function change(page, current, next) {
  await page.getByLabel("Current password").fill(current);
  await page.getByLabel("New password").fill(next);
  await page.getByRole("button", { name: "Change password" }).click();
}

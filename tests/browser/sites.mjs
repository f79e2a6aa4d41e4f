/** An owner limits a stream to one site in its settings. The iframe plays there, and nowhere else. */
import assert from "node:assert/strict";
import { createStream, goLive, open, register } from "./browser.mjs";

export async function sites({ browser, base, said, step, shot }) {
  const owner = await open(browser, said, { permissions: ["camera", "microphone"] });
  await register(owner, base);
  const id = await createStream(owner, "Shop window");
  await goLive(owner);

  step("the settings save a description and a site");
  const settings = await owner.context().newPage();
  await settings.goto(`${base}/streams/${id}/settings`);
  await settings.getByLabel("Description").fill("<b>Spring</b>\nsale");
  await settings.getByLabel("Allowed sites").fill("http://shop.localhost");
  await settings.getByRole("button", { name: "Save", exact: true }).click();
  await settings.getByText("Saved.").waitFor();
  await settings.reload();
  assert.equal(await settings.getByLabel("Description").inputValue(), "<b>Spring</b>\nsale");
  await settings.getByLabel("Allowed sites").scrollIntoViewIfNeeded();
  await shot(settings, "sites-settings");

  const page = await open(browser, said);
  const body = `<iframe src="${base}/embed/${id}" width="640" height="360" allow="autoplay"></iframe>`;
  await page.route(/^http:\/\/(shop|other)\.localhost\/$/, (route) => route.fulfill({ contentType: "text/html", body }));
  step("the listed site plays it");
  await page.goto("http://shop.localhost/");
  await page.frameLocator("iframe").locator("video").waitFor();
  await page.frames()[1].waitForFunction(() => document.querySelector("video").videoWidth > 0);
  step("another site does not");
  await page.goto("http://other.localhost/");
  await page.frameLocator("iframe").getByText("can't be played on this site").waitFor();
  await shot(page, "sites-refused");
}

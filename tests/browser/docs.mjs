/** The manual that the installation serves: the way from the web UI, the search, and its looks. */
import assert from "node:assert/strict";
import { open, register } from "./browser.mjs";
import { look } from "./pictures.mjs";

/** @param {import("./fixtures.mjs").Run} run */
export async function docs({ base, browser, folder, said, step }) {
  step("the web UI leads to the manual");
  const app = await open(browser, said);
  await register(app, base);
  await app.goto(`${base}/streams`);
  const opened = app.context().waitForEvent("page");
  await app.getByRole("link", { name: "Manual" }).click();
  const tab = await opened;
  await tab.getByRole("heading", { name: "Getting started" }).waitFor();

  step("the search finds an error code, and shows markup as text");
  const errors = [];
  const page = await open(browser, errors);
  await page.goto(`${base}/docs/search.html?q=<b>nowhere`);
  await page.getByText('Sections with "<b>nowhere": 0').waitFor();
  await page.getByRole("searchbox").fill("Stream-Busy encoder");
  await page.keyboard.press("Enter");
  await page.getByRole("link", { name: "Troubleshooting: An encoder cannot publish" }).click();
  await page.waitForURL(`${base}/docs/troubleshooting.html#an-encoder-cannot-publish`);
  assert.deepEqual(errors, []);
  assert.deepEqual(await look(page, folder, "manual"), []);
}

/** An owner limits a stream to one site in its settings. The iframe and the element play there, and nowhere else. */
import assert from "node:assert/strict";
import { createStream, goLive, open, register } from "./browser.mjs";
import { decodes, serve } from "./site.mjs";

export async function sites({ browser, base, said, step, shot }) {
  const owner = await open(browser, said, { permissions: ["camera", "microphone"] });
  await register(owner, base);
  const id = await createStream(owner, "Shop window");
  await goLive(owner);

  const element = `<script type="module" src="${base}/player.js"></script><keystone-player stream="${id}" autoplay muted></keystone-player>`;
  const listed = await serve(browser, element);
  const unlisted = await serve(browser, element);

  step("the settings save a description and two sites");
  const settings = await owner.context().newPage();
  await settings.goto(`${base}/streams/${id}/settings`);
  await settings.getByLabel("Description").fill("<b>Spring</b>\nsale");
  await settings.getByLabel("Allowed sites").fill(`http://shop.localhost\n${new URL(listed).origin}`);
  await settings.getByRole("button", { name: "Save", exact: true }).click();
  await settings.getByText("Saved.").waitFor();
  await settings.reload();
  assert.equal(await settings.getByLabel("Description").inputValue(), "<b>Spring</b>\nsale");
  await settings.getByLabel("Allowed sites").scrollIntoViewIfNeeded();
  await shot(settings, "sites-settings");

  const page = await open(browser, said);
  const body = `<iframe src="${base}/embed/${id}" width="640" height="360" allow="autoplay"></iframe>`;
  await page.route(/^http:\/\/(shop|other)\.localhost\/$/, (route) =>
    route.fulfill({ contentType: "text/html", body }),
  );
  step("the listed site plays it");
  await page.goto("http://shop.localhost/");
  await page.frameLocator("iframe").locator("video").waitFor();
  await page.frames()[1].waitForFunction(() => document.querySelector("video").videoWidth > 0);
  step("another site does not");
  await page.goto("http://other.localhost/");
  await page.frameLocator("iframe").getByText("can't be played on this site").waitFor();
  await shot(page, "sites-refused");
  const answer = (type) =>
    page.evaluate(
      (type) =>
        new Promise((resolve) => {
          addEventListener("message", ({ data }) => resolve(data.error), { once: true });
          frames[0].postMessage({ type }, "*");
        }),
      type,
    );
  assert.deepEqual(
    [await answer("keystone:get-state"), await answer("keystone:play")],
    Array(2).fill("site-not-allowed"),
  );

  step("the element plays on a listed site, and reports an error on another");
  await page.goto(listed);
  await decodes(page.locator("keystone-player"));
  await page.goto(unlisted);
  await page.waitForFunction(() => document.querySelector("keystone-player").error);
  await page.getByText("can't be played on this site").waitFor();
  assert.equal(await page.locator("keystone-player").evaluate((player) => player.videoWidth), 0);
}

/** Defaults, the settings, what fits a phone, the meaning of red, the start of a screen share, and the end of a broadcast. */
import assert from "node:assert/strict";
import { goLive, open, register, signIn } from "./browser.mjs";
import { inspect } from "./source.mjs";

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {import("./fixtures.mjs").Run} Run */

const PHONE = { width: 390, height: 844 };
const DESKTOP = { width: 1280, height: 800 };

/** @param {import("playwright-core").Locator} locator */
export async function assertInView(locator) {
  const { x, y, width, height } = await locator.boundingBox();
  const view = locator.page().viewportSize();
  assert.ok(x >= 0 && y >= 0 && x + width <= view.width && y + height <= view.height, `${locator} is cut off`);
}

/** @param {Run} run */
export async function layout(run) {
  const page = await open(run.browser, run.said, { viewport: DESKTOP, permissions: ["camera", "microphone"] });
  run.step("a new stream is private, and an ordinary account is offered no camera");
  await register(page, run.base);
  await page.getByLabel("Title").fill("Town hall");
  await page.getByRole("button", { name: "Create", exact: true }).click();
  await page.locator(".meta.under").getByText("Private").waitFor();
  assert.equal(await page.getByText(/^(Add camera|Cameras)$/).count(), 0);
  await settings(run, page);
  await broadcast(run, page);

  run.step("a phone shows the actions of each user");
  const operator = await open(run.browser, run.said);
  await signIn(operator, run.base, run.admin.email, run.admin.password);
  await operator.getByRole("link", { name: "Admin", exact: true }).click();
  await operator.locator('.tabs [href="/admin/users"]').click();
  const edit = operator.getByRole("button", { name: /^Edit/ }).first();
  await edit.waitFor();
  await inspect(run, operator, "users");
  await operator.setViewportSize(PHONE);
  const { x, width } = await edit.boundingBox();
  assert.ok(x + width <= PHONE.width);
  assert.equal(await operator.locator(".main-nav").evaluate((nav) => nav.scrollWidth - nav.clientWidth), 0);
}

/** @type {(run: Run, page: Page) => Promise<void>} */
async function settings(run, page) {
  run.step("Save stays in view, and covers every section");
  await page.getByRole("link", { name: "Settings", exact: true }).click();
  const save = page.getByRole("button", { name: "Save" });
  await page.getByText("Main key").waitFor();
  await inspect(run, page, "settings");
  for (const size of [PHONE, DESKTOP]) {
    await page.setViewportSize(size);
    const tops = await page.locator(".tabs a").evaluateAll((tabs) => tabs.map(({ offsetTop }) => offsetTop));
    assert.equal(new Set(tops).size, size === PHONE ? 2 : 1);
    await assertInView(save);
    await page.getByRole("link", { name: "Playback" }).click();
    await assertInView(page.getByRole("heading", { name: "Playback" }));
    await assertInView(save);
  }
  const realTime = page.getByLabel("Always play in real time");
  await realTime.check();
  await page.getByRole("button", { name: /^Discard/ }).click();
  assert.equal(await realTime.isChecked(), false);
  await realTime.check();
  await page.getByLabel("Summary").fill("Results");
  await page.reload();
  await realTime.and(page.locator(":checked")).waitFor();
  const [response] = await Promise.all([
    page.waitForResponse((each) => each.request().method() === "PATCH"),
    save.click(),
  ]);
  assert.partialDeepStrictEqual(await response.json(), { real_time: true, summary: "Results" });
}

/** Runs in the page: notes the brightness of the first picture that is composed. */
function probeComposition() {
  const { captureStream } = HTMLCanvasElement.prototype;
  HTMLCanvasElement.prototype.captureStream = function () {
    queueMicrotask(() => {
      const { data } = this.getContext("2d").getImageData(this.width / 2, this.height / 2, 1, 1);
      window.firstPicture = { brightness: Math.max(...data.slice(0, 3)) };
    });
    return captureStream.call(this);
  };
}

/** @type {(run: Run, page: Page) => Promise<void>} */
async function broadcast(run, page) {
  run.step("a screen share does not start black");
  await goLive(page);
  await page.evaluate(probeComposition);
  await page.getByRole("button", { name: "Screen and camera" }).click();
  const { brightness } = await (await page.waitForFunction(() => window.firstPicture)).jsonValue();
  assert.ok(brightness > 50, `the first picture has the brightness ${brightness}`);

  run.step("beside a fault, being on air is not red");
  await page.getByRole("link", { name: "Overview" }).click();
  const isRed = (element) => {
    const [red, green] = getComputedStyle(element).backgroundColor.match(/\d+/g);
    return red > 2 * green;
  };
  const lamp = page.locator(".meta.under .lamp.live");
  assert.equal(await lamp.evaluate(isRed), true);
  await page.route("**/health", (route) => route.fulfill({ json: { status: "error", warnings: [], stalls: 0 } }));
  await page.locator(".health .tag.bad").waitFor();
  for (const each of await page.locator(".lamp.live, .danger").all()) assert.equal(await each.evaluate(isRed), false);
  await inspect(run, page, "fault-on-air");

  run.step("the end reads as an end");
  const manager = await page.context().newPage();
  await manager.goto(page.url());
  await manager.getByRole("button", { name: "End broadcast" }).click();
  await manager.getByRole("dialog").getByRole("button", { name: "End broadcast" }).click();
  await manager.getByRole("heading", { name: "The broadcast has ended" }).waitFor();
  assert.equal(await manager.locator(".warn, .bad").count(), 0);
  await inspect(run, manager, "ended");
}

/** Really hidden tabs. Playwright turns off Chromium's background throttling, and makes every page believe that it is in front. */
import assert from "node:assert/strict";

/** Playwright's default flags that a browser with hidden tabs must not get. */
export const NO_THROTTLING = [
  "--disable-background-timer-throttling",
  "--disable-backgrounding-occluded-windows",
  "--disable-renderer-backgrounding",
];

/** Only the DevTools session that started the emulation can end it, and Playwright has no public way to that session. */
function emulateFocus(page, enabled) {
  const session = page._connection.toImpl(page).delegate._mainFrameSession._client;
  return session.send("Emulation.setFocusEmulationEnabled", { enabled });
}

/** Runs `work` while `page` is hidden behind the tab `front`, and returns its result. */
export async function whileHidden(page, front, work) {
  await emulateFocus(page, false);
  await front.bringToFront();
  await page.waitForFunction(() => document.visibilityState === "hidden", undefined, { polling: 100 });
  await page.evaluate(() => {
    window.wasPainted = false;
    requestAnimationFrame(() => Object.assign(window, { wasPainted: true }));
  });
  const result = await work();
  assert.equal(await page.evaluate(() => document.visibilityState), "hidden");
  assert.equal(await page.evaluate(() => window.wasPainted), false, "a hidden tab gets no animation frame");
  await page.bringToFront();
  await emulateFocus(page, true);
  return result;
}

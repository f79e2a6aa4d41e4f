/** Scenarios would still pass if their watcher went blind, so it has a test. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { launch, PATIENCE } from "./browser.mjs";
import { Faults } from "./faults.mjs";
import { test } from "./fixtures.mjs";

test("faults", { tag: "@fixed" }, async () => {
  test.setTimeout(2 * PATIENCE);
  await using server = createServer(({ url }, response) => response.writeHead(url.startsWith("/bad/") ? 503 : 200).end('{"code":"busy"}'));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const site = `http://127.0.0.1:${server.address().port}`;
  const faults = new Faults();
  await using browser = await launch();
  faults.watchBrowser(browser);
  const page = await browser.newPage();
  await page.goto(site);
  const request = (path) => page.evaluate(async (url) => (await fetch(url)).text(), path);

  await request("/bad/early");
  faults.expect5xx(/^503 GET \/bad\/(early|expected) busy$/);
  await request("/bad/expected");
  await request("/bad/other");
  const stopWatching = faults.watchFetch();
  await fetch(`${site}/bad/own`);
  stopWatching();
  await Promise.all([page.waitForEvent("pageerror"), page.evaluate(() => void Promise.reject(new Error("on purpose")))]);

  const firstLines = (await faults.list()).map((fault) => fault.split("\n")[0]);
  assert.deepEqual(firstLines, [
    "503 GET /bad/early busy",
    "503 GET /bad/other busy",
    "503 GET /bad/own",
    `uncaught in ${site}/: Error: on purpose`,
  ]);
});

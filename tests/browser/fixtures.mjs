/** What scenarios get from Playwright Test, and the checks that follow each of them. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { createRequire } from "node:module";
import { launch } from "./browser.mjs";
import { startCluster } from "./cluster.mjs";
import { Faults } from "./faults.mjs";

const { test: base } = createRequire(new URL("../../web/", import.meta.url))("@playwright/test");

/** Covers the limits of `startCluster` for starting and stopping. */
const CLUSTER_TIMEOUT_MS = 150_000;
const LOG_LINES_MAX = 12;

/**
 * @typedef {import("playwright-core").Page} Page
 * @typedef {Awaited<ReturnType<typeof startCluster>>} Cluster
 *
 * @typedef {object} Tools
 * @property {import("playwright-core").Browser} browser The scenario's own. It is closed when the scenario ends.
 * @property {typeof launch} launch Starts another browser.
 * @property {typeof startCluster} startCluster Starts a cluster that ends with the scenario.
 * @property {Faults} faults
 * @property {string[]} said Messages of pages and programs, which are printed after a failure.
 * @property {(name: string) => void} step Names what follows, for whoever reads a failure.
 * @property {string} folder For screenshots and other files.
 * @property {(page: Page, name: string) => Promise<unknown>} shot
 * @property {(defect: string, cause: Error) => never} expectedFailure Ends the scenario at a known defect.
 *
 * @typedef {Tools & Cluster} Run
 */

/** Fails the test, even one that has met a known defect. */
function assertNone(found, testInfo) {
  if (found.length === 0) return;
  testInfo.expectedStatus = "passed";
  throw new Error(found.join("\n"));
}

/** Also keeps the logs of a test that has failed. */
function assertNoPanic(cluster, testInfo) {
  const panics = cluster.panics();
  if (panics.length > 0 || testInfo.status !== "passed") cluster.saveLogs(testInfo.outputPath("log"));
  assertNone(panics, testInfo);
}

/**
 * Playwright reads a fixture's dependencies from the pattern of its first parameter, and ends it before them.
 * So browsers close before their cluster stops, and see none of the errors of its shutdown.
 */
const fixtures = {
  folder: async ({ playwright: _ }, use, testInfo) => {
    mkdirSync(testInfo.outputDir, { recursive: true });
    await use(testInfo.outputDir);
  },

  shot: ({ folder }, use) => use((page, name) => page.screenshot({ path: `${folder}/${name}.png`, fullPage: true })),

  said: async ({ folder: _ }, use, testInfo) => {
    const said = [];
    await use(said);
    if (testInfo.status === "passed") return;
    for (const line of [...new Set(said)].slice(-LOG_LINES_MAX)) console.error(`${testInfo.title}: ${line}`);
  },

  step: async ({ said: _ }, use, testInfo) => {
    let current = "the start";
    await use((name) => {
      current = name;
    });
    if (testInfo.status !== "passed") console.error(`${testInfo.title}: the last step was "${current}"`);
  },

  startCluster: async ({ folder: _ }, use, testInfo) => {
    let cluster;
    await use(async (flags, settings) => {
      assert.equal(cluster, undefined, "a scenario starts only one cluster");
      cluster = await startCluster(flags, settings);
      return cluster;
    });
    await cluster?.stop(() => assertNoPanic(cluster, testInfo));
  },

  faults: async ({ startCluster: _ }, use, testInfo) => {
    const faults = new Faults();
    const stopWatching = faults.watchFetch();
    await use(faults);
    stopWatching();
    assertNone(await faults.list(), testInfo);
  },

  launch: async ({ faults }, use) => {
    const browsers = [];
    await use(async (flags, options) => {
      const browser = await launch(flags, options);
      faults.watchBrowser(browser);
      browsers.push(browser);
      return browser;
    });
    await Promise.all(browsers.map((browser) => browser.close()));
  },

  tools: async ({ launch, startCluster, faults, said, step, folder, shot }, use, testInfo) => {
    const expectedFailure = (defect, cause) => {
      testInfo.fail(true, defect);
      throw cause;
    };
    await use({ browser: await launch(), launch, startCluster, faults, said, step, folder, shot, expectedFailure });
  },
};

/** For a scenario that starts its cluster. */
export const test = base.extend(fixtures);

/** Adds `cluster`, which lasts as long as the worker. Playwright replaces the worker after a failure, and before the other tests. */
export const testOnSharedCluster = test.extend({
  sharedCluster: [
    async ({ playwright: _ }, use) => {
      const cluster = await startCluster();
      await use(cluster);
      await cluster.stop(() => assert.deepEqual(cluster.panics(), []));
    },
    { scope: "worker", timeout: CLUSTER_TIMEOUT_MS },
  ],

  cluster: async ({ sharedCluster }, use, testInfo) => {
    await use(sharedCluster);
    assertNoPanic(sharedCluster, testInfo);
  },
});

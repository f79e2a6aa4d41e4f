/**
 * The web UI in real browsers, against real clusters: `npm --prefix web run e2e`. By default it runs a sample of `catalog.mjs`.
 * With `-- -g 'live|nodes'`, it runs the scenarios that match.
 *
 * KEYSTONE_SEED        chooses the sample; by default the first 8 hex digits of the commit
 * KEYSTONE_ALL         1 runs every scenario
 * KEYSTONE_BIN         the program `keystone`, target/debug/keystone
 * KEYSTONE_PORT_BASE   --port-base of the clusters, free
 * CHROMIUM             the browser, /usr/bin/chromium
 * KEYSTONE_E2E_CAMERA  a file in place of the fake camera's own picture
 */
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { PATIENCE } from "./browser.mjs";
import { SCENARIOS } from "./catalog.mjs";
import { draw, parseSeed } from "./sample.mjs";

const REPORTS = fileURLToPath(new URL("../../.keystone/reports", import.meta.url));

function seedOfCommit() {
  const commit = execFileSync("git", ["rev-parse", "HEAD"], { cwd: import.meta.dirname, encoding: "utf8" });
  return Number.parseInt(commit.slice(0, 8), 16);
}

/** A pattern for the titles of the sample, or undefined if this run is no sample. */
function chooseSample() {
  const isWorker = process.env.TEST_WORKER_INDEX !== undefined;
  // Playwright would look for the named scenarios only within the sample.
  const hasNames = process.argv.some((argument) => /^(-g|--grep(=|$)|--last-failed$)/.test(argument));
  if (isWorker || hasNames || process.env.KEYSTONE_ALL === "1") return undefined;
  const seed = process.env.KEYSTONE_SEED ? parseSeed(process.env.KEYSTONE_SEED) : seedOfCommit();
  const drawn = draw(SCENARIOS, seed);
  console.log(`KEYSTONE_SEED=${seed} draws the browser scenarios ${drawn.join(", ")}`);
  return new RegExp(`@fixed| (${drawn.join("|")}) @drawn`);
}

export default {
  testMatch: "*.spec.mjs",
  grep: chooseSample(),
  workers: 1,
  retries: 0,
  // Lets --shard divide the scenarios of one file.
  fullyParallel: true,
  reporter: [["list"], ["junit", { outputFile: `${REPORTS}/browser.xml` }]],
  outputDir: `${REPORTS}/browser`,
  // Functions are sent to pages as source text, so they must not be compiled.
  build: { external: ["**/*.mjs"] },
  use: { actionTimeout: PATIENCE, navigationTimeout: PATIENCE, screenshot: "only-on-failure" },
};

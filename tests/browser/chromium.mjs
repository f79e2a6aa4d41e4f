/** Starts Chromium for tests and benchmarks. */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";

const { chromium } = createRequire(new URL("../../web/", import.meta.url))("playwright-core");

const FLAGS = [
  "--disable-gpu",
  "--disable-quic",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--autoplay-policy=no-user-gesture-required",
  // Three cameras, of which the second (depth frames) cannot be encoded, and a screen.
  "--use-fake-device-for-media-stream=device-count=3",
];

/**
 * @param {string[]} flags further ones
 * @param {{light?: boolean, without?: string[]}} [options] `light` prefers the headless shell, which needs much less CPU. `without` removes flags, also Playwright's own
 * @returns {Promise<import("playwright-core").Browser>}
 */
export function launchChromium(flags, { light = false, without = [] } = {}) {
  const shell = "/usr/bin/chromium-headless-shell";
  const installed = light && existsSync(shell) ? shell : "/usr/bin/chromium";
  const args = [...FLAGS, ...flags].filter((flag) => !without.includes(flag));
  return chromium.launch({ executablePath: process.env.CHROMIUM ?? installed, args, ignoreDefaultArgs: without });
}

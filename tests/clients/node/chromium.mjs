/** Starts Chromium for matrix.mjs and viewers.mjs. */
import { existsSync } from "node:fs";
import { chromium } from "playwright-core";

const FLAGS = [
  "--disable-gpu",
  "--autoplay-policy=no-user-gesture-required",
  "--allow-loopback-in-peer-connection",
  // The cadence algorithm drops WebRTC frames that arrived in time, depending on the phase of the simulated display.
  "--disable-rtc-smoothness-algorithm",
  "--no-proxy-server",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
];

/** @returns {Promise<import("playwright-core").Browser>} */
export function launchChromium() {
  const installed = ["/usr/bin/chromium-headless-shell", "/usr/bin/chromium"].find((path) => existsSync(path));
  return chromium.launch({ executablePath: process.env.CHROMIUM ?? installed, args: FLAGS });
}

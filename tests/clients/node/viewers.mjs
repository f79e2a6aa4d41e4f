/**
 * The Chromium of `bench/run.sh transcode`. Each line of standard input is a JSON array: a function of viewers-page.mjs and its arguments.
 * Each line of standard output is a result. Exits when its input is closed, or when a call fails.
 */
import { once } from "node:events";
import http from "node:http";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { launchChromium } from "./chromium.mjs";

/** @type {(name: string) => string} */
const here = (name) => fileURLToPath(new URL(name, import.meta.url));

const bundle = await build({ entryPoints: [here("viewers-page.mjs")], bundle: true, write: false, globalName: "viewers" });
const server = http.createServer((_, response) => response.setHeader("content-type", "text/html").end("<!doctype html><body>"));
await once(server.listen(0, "127.0.0.1"), "listening");
const browser = await launchChromium();
try {
  // With these permissions Chromium uses its addresses instead of announcing mDNS names.
  const page = await browser.newPage({ viewport: { width: 300, height: 120 }, permissions: ["camera", "microphone"] });
  page.on("pageerror", (error) => console.error(String(error)));
  await page.goto(`http://127.0.0.1:${server.address().port}`);
  await page.addScriptTag({ path: here("../../../web/node_modules/hls.js/dist/hls.min.js") });
  await page.addScriptTag({ content: bundle.outputFiles[0].text });
  for await (const line of createInterface({ input: process.stdin })) {
    console.log(await page.evaluate(async ([name, ...args]) => JSON.stringify((await window.viewers[name](...args)) ?? null), JSON.parse(line)));
  }
} finally {
  await browser.close();
  server.close().closeAllConnections();
}

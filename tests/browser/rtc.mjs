/** The npm package as another company gets it: packed, installed, and the example of its README opened as a page of another origin. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { createStream, newKey, open, register } from "./browser.mjs";
import { decodes } from "./site.mjs";

const WEB = fileURLToPath(new URL("../../web/", import.meta.url));
const SITE = "http://company.localhost";
/** Frames that make a moving picture. */
const FRAMES = 30;

const npm = async (...args) => (await promisify(execFile)("npm", ["--silent", ...args], { cwd: WEB })).stdout.trim();

export async function rtc({ browser, base, said, step, shot }) {
  const page = await open(browser, said, { permissions: ["camera", "microphone"] });
  await register(page, base);
  const stream = await createStream(page, "In another page");
  const key = await newKey(page);

  const folder = await mkdtemp(`${tmpdir()}/ks-package-`);
  try {
    step("pack and install it");
    const tarball = await npm("run", "package");
    await npm("install", "--offline", "--prefix", folder, `${WEB}rtc/dist/${tarball}`);
    const installed = `${folder}/node_modules/keystone-rtc`;
    const examples = [...(await readFile(`${installed}/README.md`, "utf8")).matchAll(/```html\n(.*?)```/gs)];
    await readFile(`${installed}/LICENSE`);
    const values = { "https://HOST": base, STREAM: stream, TOKEN: key };
    for (const [index, file] of ["index.html", "element.html"].entries())
      await writeFile(
        `${folder}/${file}`,
        examples[index][1].replace(/https:\/\/HOST|STREAM|TOKEN/g, (name) => values[name]),
      );

    step("publish and play with the README's example");
    const serveFolder = (route) => route.fulfill({ path: folder + new URL(route.request().url()).pathname });
    await page.route(`${SITE}/**`, serveFolder);
    await page.goto(`${SITE}/index.html`);
    await page.getByRole("button", { name: "Go live" }).click();
    await page.waitForFunction((least) => {
      const video = document.querySelector("video");
      return video.videoWidth > 0 && video.getVideoPlaybackQuality().totalVideoFrames >= least;
    }, FRAMES);
    await shot(page, "rtc");

    step("play with the README's element");
    const viewer = await open(browser, said);
    await viewer.route(`${SITE}/**`, serveFolder);
    await viewer.goto(`${SITE}/element.html`);
    const player = viewer.locator("keystone-player");
    await decodes(player);
    await player.locator(".controls").waitFor({ state: "attached" });
    await viewer.context().close();

    step("a server can import it, and its licences are included");
    await import(`${installed}/dist/player/player.js`);
    assert.match(await readFile(`${installed}/dist/player/LICENSES.md`, "utf8"), /hls\.js.*preact/s);
  } finally {
    await rm(folder, { recursive: true });
  }
  await page.context().close();
}

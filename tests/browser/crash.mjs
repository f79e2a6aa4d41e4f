/** The viewer's edge is killed while an encoder publishes through the other one. Needs ffmpeg. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createStream, newKey, open, plays, register } from "./browser.mjs";

const INPUT = "-v error -nostdin -re -f lavfi -i testsrc2=s=320x180:r=30 -f lavfi -i sine -t 300";
const OUTPUT = "-c:v libx264 -preset ultrafast -g 60 -c:a aac -f flv";
const KILLS = 3;
/** The load balancer chooses the edge, and a killed one takes seconds to return. */
const JOINS_MAX = 40;

export async function crash({ browser, base, said, step, edges }) {
  const owner = await open(browser, said);
  await register(owner, base);
  const id = await createStream(owner, "Crashing edge");
  const key = await newKey(owner);
  await owner.context().close();
  const [ingest, doomed] = edges();
  const url = `rtmp://127.0.0.1:${ingest.rtmp}/live/${key}`;
  const ffmpeg = spawn("ffmpeg", [...`${INPUT} ${OUTPUT}`.split(" "), url], { stdio: "ignore" });
  ffmpeg.on("error", (cause) => said.push(String(cause)));
  try {
    const viewer = await open(browser, said);
    const freezesMs = [];
    while (freezesMs.length < KILLS) {
      step("watch at the other edge");
      await watchAt(viewer, `${base}/watch/${id}`, doomed.rtc);
      await viewer.evaluate(recordFreezes);
      step("kill it");
      process.kill(edges().find(({ rtc }) => rtc === doomed.rtc).pid, "SIGKILL");
      await plays(viewer, 90);
      freezesMs.push(await viewer.evaluate(() => Math.round(window.longestFreeze)));
      assert.equal(await viewer.locator(".stage").getAttribute("data-way"), "webrtc");
    }
    return { freezesMs };
  } finally {
    ffmpeg.kill();
  }
}

async function watchAt(page, url, port) {
  for (let join = 0; join < JOINS_MAX; join++) {
    const answer = page.waitForResponse((response) => response.url().includes("/whep/") && response.status() === 201);
    await page.goto(url);
    const isThere = (await (await answer).text()).includes(` ${port} typ host`);
    await plays(page, isThere ? 60 : 15);
    if (isThere) return;
  }
  assert.fail(`no session at port ${port}`);
}

function recordFreezes() {
  const video = document.querySelector(".stage video");
  let previous = performance.now();
  window.longestFreeze = 0;
  const onFrame = (now) => {
    window.longestFreeze = Math.max(window.longestFreeze, now - previous);
    previous = now;
    video.requestVideoFrameCallback(onFrame);
  };
  video.requestVideoFrameCallback(onFrame);
}

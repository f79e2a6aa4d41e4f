/** The edge of a WebRTC viewer and an HLS viewer is frozen or killed, while an encoder publishes through the other one. Needs ffmpeg. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createStream, newKey, open, plays, register } from "./browser.mjs";

const INPUT = "-v error -nostdin -re -f lavfi -i testsrc2=s=320x180:r=30 -f lavfi -i sine -t 300";
const OUTPUT = "-c:v libx264 -preset ultrafast -g 120 -c:a aac -f flv";
/** Without a GPU, scaling two videos up takes a whole core. */
const SMALL = { viewport: { width: 360, height: 400 } };
const SIGNALS = ["SIGSTOP", "SIGSTOP", "SIGSTOP", "SIGKILL", "SIGKILL", "SIGKILL"];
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
    const viewers = { webrtc: await open(browser, said, SMALL), hls: await open(browser, said, SMALL) };
    await viewers.hls.addInitScript(() => delete window.RTCPeerConnection);
    const pages = Object.values(viewers);
    const freezesMs = [];
    for (const signal of SIGNALS) {
      step("watch at the other edge");
      await watchAt(viewers.webrtc, `${base}/watch/${id}`, doomed.rtc);
      await viewers.hls.goto(`${base}/watch/${id}`);
      await plays(viewers.hls, 210);
      await Promise.all(pages.map((page) => page.evaluate(recordFreezes)));
      step(`send it ${signal}`);
      const { pid } = edges().find(({ rtc }) => rtc === doomed.rtc);
      const deleted = viewers.webrtc.waitForResponse(
        (response) => response.request().method() === "DELETE" && response.ok(),
      );
      process.kill(pid, signal);
      try {
        await Promise.all([deleted, ...pages.map((page) => plays(page, 120))]);
      } finally {
        if (signal === "SIGSTOP") process.kill(pid, "SIGCONT");
      }
      const row = { signal };
      for (const [way, page] of Object.entries(viewers)) {
        assert.equal(await page.locator(".stage").getAttribute("data-way"), way);
        assert.equal(await page.evaluate(() => window.restarts), 0, `the ${way} player started over`);
        row[way] = await page.evaluate(() => Math.round(window.longestFreeze));
      }
      freezesMs.push(row);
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
  window.restarts = 0;
  video.addEventListener("emptied", () => window.restarts++);
  const onFrame = (now) => {
    window.longestFreeze = Math.max(window.longestFreeze, now - previous);
    previous = now;
    video.requestVideoFrameCallback(onFrame);
  };
  video.requestVideoFrameCallback(onFrame);
}

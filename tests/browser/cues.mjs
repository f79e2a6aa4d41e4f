/** The `cue` events of the element, the iframe and keystone-rtc on another site. Each cue names its frame, and each frame shows its number. */
import assert from "node:assert/strict";
import { open, pressControl } from "./browser.mjs";
import { has, until } from "./element.mjs";
import { cuePoint, publishFlv } from "./flv.mjs";
import { pattern } from "./pattern.mjs";
import { account, decodes, serve } from "./site.mjs";

const FRAME_MS = 40;
/** Coprime to the lengths of GOPs and parts. */
const FRAMES_PER_CUE = 7;
const SAMPLES = 20;
/** At this distance from its frame, a cue would come with the frame of another. */
const CUE_INTERVAL_MS = FRAMES_PER_CUE * FRAME_MS;
const JOINS_MAX = 20;

export async function cues(run) {
  const { browser, base, said, edges } = run;
  const api = await account(base);
  const settings = { title: "Quiz", visibility: "public", ladder: ["144p"], record: true };
  const { stream, stream_key: key } = await api("POST", "streams", settings);
  const encoder = publishFlv(pattern(240, "-g 50"), `rtmp://127.0.0.1:${edges()[0].rtmp}/live/${key}`, (ms) => {
    const frame = Math.floor(ms / FRAME_MS);
    return frame % FRAMES_PER_CUE === 0 && cuePoint(ms, `frame ${frame}`);
  });
  browser.on("disconnected", encoder.stop);
  const page = await open(browser, said, { viewport: { width: 480, height: 400 } });
  await page.addInitScript(() => {
    window.cues = [];
    window.onCue = ({ data }) =>
      window.cues.push({ frame: Number(/frame (\d+)/.exec(data)[1]), at: performance.now() });
    addEventListener("cue", ({ detail }) => window.onCue(detail), true);
    addEventListener("message", ({ data }) => data.type === "keystone:cue" && window.onCue(data.cue));
  });
  const visit = async (html, policy = "worker-src blob:") =>
    page.goto(await serve(browser, html, { "Content-Security-Policy": `script-src ${base}; ${policy}` }));
  const tag = `<script type="module" src="${base}/player.js"></script>
    <keystone-player stream="${stream.id}" controls autoplay muted></keystone-player>`;
  const scene = { ...run, api, page, visit, tag, id: stream.id, player: page.locator("keystone-player") };
  const offsetsMs = await renditions(scene);
  offsetsMs.recording = await rewound(scene);
  for (const part of [embeds, simulcast, failover]) await part(scene);
  return { offsetsMs };
}

/** Waits for more cues and returns them. No cue since the page was loaded may be missing, repeated or out of order. */
async function next(page, count) {
  const read = async () => {
    const received = await page.evaluate(() => window.cues);
    const frames = received.map(({ frame }) => frame);
    assert.ok(
      frames.every((frame, index) => frame === frames[0] + index * FRAMES_PER_CUE),
      `cues of the frames ${frames}`,
    );
    return received;
  };
  const { length } = await read();
  const all = await until("cues", read, (now) => now.length >= length + count);
  return all.slice(length);
}

/** Runs in the page. */
function recordFrames(video) {
  const canvas = new OffscreenCanvas(320, 180).getContext("2d", { willReadFrequently: true });
  window.shown = [];
  const onFrame = (_, { expectedDisplayTime }) => {
    canvas.drawImage(video, 0, 0, 320, 180);
    const { data } = canvas.getImageData(0, 5, 320, 1);
    let frame = 0;
    for (let bit = 0; bit < 16; bit++) if (data[4 * (20 * bit + 10) + 1] > 128) frame += 2 ** bit;
    window.shown.push({ frame, at: expectedDisplayTime });
    window.frameCallback = video.requestVideoFrameCallback(onFrame);
  };
  video.cancelVideoFrameCallback(window.frameCallback);
  video.requestVideoFrameCallback(onFrame);
}

/** The time from each frame's display to its event. The extremes depend on the machine's load, so they are only reported. */
async function measure({ page, player }) {
  await decodes(player, 25);
  await player.locator("video").evaluate(recordFrames);
  const events = (await next(page, SAMPLES + 2)).slice(1, SAMPLES + 1);
  const shown = await page.evaluate(() => window.shown);
  const offsets = events
    .map(({ frame, at }) => Math.round(at - shown.find((each) => each.frame >= frame)?.at))
    .sort((a, b) => a - b);
  const median = offsets[SAMPLES / 2];
  assert.ok(offsets.every(Number.isFinite) && Math.abs(median) < CUE_INTERVAL_MS, `offsets of ${offsets} ms`);
  const longestFreeze = Math.round(Math.max(...shown.slice(1).map(({ at }, index) => at - shown[index].at)));
  return { min: offsets[0], median, max: offsets.at(-1), longestFreeze };
}

async function renditions(scene) {
  const { step, page, visit, tag, player } = scene;
  await visit(tag);
  await has(player, { state: "playing" });
  await pressControl(player, "Settings");
  const offsets = {};
  for (const protocol of ["webrtc", "hls"]) {
    await player.locator(`input[value="${protocol}"]`).check();
    for (const [rendition, videoHeight] of Object.entries({ source: 180, "144p": 144 })) {
      step(`${rendition} by ${protocol}`);
      await player.getByLabel("Quality").selectOption(rendition);
      await has(player, { state: "playing", protocol, videoHeight });
      offsets[`${protocol} ${rendition}`] = await measure(scene);
    }
  }
  step("back to WebRTC");
  await player.locator('input[value="webrtc"]').check();
  await has(player, { state: "playing", protocol: "webrtc" });
  await next(page, 5);

  step("to HLS that takes longer to start than its latency and a GOP");
  const resumeAt = Date.now() + 5_000;
  await page.route(/segments=short/, (route) => void setTimeout(() => route.continue(), resumeAt - Date.now()), {
    times: 1,
  });
  await player.locator('input[value="hls"]').check();
  await has(player, { state: "playing", protocol: "hls" });
  await next(page, 5);
  return offsets;
}

async function rewound(scene) {
  const { step, page, player } = scene;
  step("the recording repeats them");
  await player.evaluate((element) => Object.assign(element, { currentTime: 5 }));
  await has(player, { state: "playing", protocol: "recording" });
  await page.evaluate(() => window.cues.splice(0));
  return measure(scene);
}

async function embeds({ step, page, visit, tag, player, base, id }) {
  step("a page that forbids workers");
  await visit(tag, "");
  await has(player, { state: "playing", protocol: "webrtc" });
  await next(page, 5);

  step("the iframe");
  await visit(`<iframe src="${base}/embed/${id}" allow="autoplay"></iframe>`);
  await next(page, 5);
}

async function simulcast({ step, api, page, visit, tag, player, base, id }) {
  const { stream, stream_key: token } = await api("POST", "streams", { title: "Layers", visibility: "public" });
  await visit(tag.replace(id, stream.id));
  await page.evaluate(
    async ([server, name, options]) => {
      const { publish } = await import(`${server}/keystone-rtc.js`);
      const video = { width: 640, height: 360, frameRate: 10 };
      publish(
        await navigator.mediaDevices.getUserMedia({ audio: true, video }),
        `${server}/rtc/v1/whip/${name}`,
        options,
      );
    },
    [base, stream.id, { token, simulcast: true }],
  );
  await has(player, { state: "playing" });
  await pressControl(player, "Settings");
  for (const [index, [rendition, videoHeight]] of Object.entries({ "180p": 180, source: 360 }).entries()) {
    step(`a posted cue on the simulcast layer ${rendition}`);
    await player.getByLabel("Quality").selectOption(rendition);
    await has(player, { state: "playing", protocol: "webrtc", videoHeight });
    const body = JSON.stringify({ kind: "metadata", data: `frame ${index}` });
    const response = await fetch(`${base}/rtc/v1/cues/${stream.id}`, {
      method: "POST",
      headers: { Authorization: `Bearer ${token}` },
      body,
    });
    assert.ok(response.ok, await response.text());
    await page.waitForFunction((frame) => window.cues[frame]?.frame === frame, index);
  }
}

async function failover({ step, page, visit, base, id, edges }) {
  step("keystone-rtc in a hidden video, at an edge that hangs");
  const { pid, rtc } = edges()[1];
  for (let join = 0; ; join++) {
    assert.ok(join < JOINS_MAX, `no session at port ${rtc}`);
    await visit("<video muted hidden></video>");
    const answer = page.waitForResponse((response) => response.status() === 201);
    await page.locator("video").evaluate(
      async (video, [server, stream]) => {
        const { play } = await import(`${server}/keystone-rtc.js`);
        const onState = ({ state }) => state === "playing" && video.play();
        play(video, `${server}/rtc/v1/whep/${stream}`, { onCue: window.onCue, onState });
      },
      [base, id],
    );
    if ((await (await answer).text()).includes(` ${rtc} typ host`)) break;
    // Shifts the balancer's round robin.
    if (join % 2) await fetch(`${base}/live/${id}.m3u8`, { method: "HEAD" });
  }
  await next(page, 8);
  process.kill(pid, "SIGSTOP");
  try {
    await next(page, 12);
  } finally {
    process.kill(pid, "SIGCONT");
  }
}

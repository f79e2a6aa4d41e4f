/**
 * The CPU cost of `examples/captions`, and the time from the end of a phrase at the encoder to its caption at a WebRTC viewer.
 *
 *     KEYSTONE_BIN=target/release/keystone node bench/speech.mjs [MODEL]
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { launch } from "../tests/browser/browser.mjs";
import { startCluster } from "../tests/browser/cluster.mjs";
import { until } from "../tests/browser/element.mjs";
import { publishFlv } from "../tests/browser/flv.mjs";
import { account, serve } from "../tests/browser/site.mjs";
import { startWorker } from "../tests/browser/speech.mjs";

/** Each is recognized by its last word. */
const PHRASES = [
  "Good morning and welcome to our meeting",
  "We have a lot to talk about today",
  "Last year was the best in the history of this company",
  "Thank you all very much",
  "The new office will open in the summer",
  "It has room for more than two hundred people",
  "Our customers have asked us for a faster service",
  "That will not be easy",
  "Every team will get a plan by the end of the month",
  "Please read it and talk to your manager",
  "Now we have some time for your questions",
];
const PAUSE_MS = 700;
/** Silence before and after, while the worker and the viewer connect and finish. */
const MARGIN_MS = 8_000;
/** 16 bits at 16 kHz. */
const BYTES_PER_MS = 32;
const CLOCK_TICK_MS = 10;
const TRIM_SILENCE = "silenceremove=start_periods=1:start_threshold=-40dB,areverse";
const ENCODE =
  "-f s16le -ar 16000 -i - -f lavfi -i smptebars=s=320x180 -c:v libx264 -preset ultrafast -g 50 -c:a aac -ar 48000 -f flv";

/** @type {(args: string[], input?: Buffer) => Buffer} */
const ffmpeg = (args, input) => execFileSync("ffmpeg", ["-v", "error", ...args, "-"], { input, maxBuffer: 2 ** 26 });

/** @returns {{ flv: Buffer, endsMs: number[] }} */
function synthesize() {
  const margin = Buffer.alloc(MARGIN_MS * BYTES_PER_MS);
  let audio = margin;
  const endsMs = PHRASES.map((phrase) => {
    const spoken = ffmpeg([
      "-f",
      "lavfi",
      "-i",
      `flite=text=${phrase}:voice=rms,${TRIM_SILENCE},${TRIM_SILENCE}`,
      "-f",
      "s16le",
    ]);
    audio = Buffer.concat([audio, spoken, Buffer.alloc(PAUSE_MS * BYTES_PER_MS)]);
    return audio.length / BYTES_PER_MS - PAUSE_MS;
  });
  audio = Buffer.concat([audio, margin]);
  return { flv: ffmpeg([...ENCODE.split(" "), "-t", `${audio.length / BYTES_PER_MS}ms`], audio), endsMs };
}

/**
 * Includes its children.
 * @param {number} pid
 * @returns {number}
 */
function cpuMs(pid) {
  const times = readFileSync(`/proc/${pid}/stat`, "utf8").split(" ").slice(13, 17);
  const children = spawnSync("pgrep", ["-P", String(pid)], { encoding: "utf8" }).stdout.match(/\d+/g) ?? [];
  const parts = [
    ...times.map((ticks) => CLOCK_TICK_MS * Number(ticks)),
    ...children.map((child) => cpuMs(Number(child))),
  ];
  return parts.reduce((sum, ms) => sum + ms);
}

const model = process.argv[2] ?? "openai/whisper-base";
const { flv, endsMs } = synthesize();
await using cleanup = new AsyncDisposableStack();
const { base, stop } = await startCluster();
cleanup.defer(stop);
const api = await account(base);
const { stream, stream_key: key } = await api("POST", "streams", { title: "Speech", visibility: "public" });
const { rtmp_server: server } = await api("GET", `streams/${stream.id}/ingest`);
const { worker, log } = await startWorker([base, stream.id, "--model", model], { KEYSTONE_STREAM_KEY: key });
cleanup.defer(() => worker.kill());
const browser = cleanup.use(await launch());
const page = await browser.newPage();
await page.addInitScript(() => {
  window.captions = [];
  addEventListener("cue", ({ detail }) => window.captions.push({ text: detail.data, at: Date.now() }), true);
});
const cpuBefore = cpuMs(worker.pid);
const { startedAt, finished } = publishFlv(flv, `${server}/${key}`);
const html = `<script type="module" src="${base}/player.js"></script><keystone-player stream="${stream.id}" width="320" autoplay muted>`;
await until("the stream", async () => (await api("GET", `streams/${stream.id}`)).live);
await page.goto(await serve(browser, html));
await finished;
console.error(log());

/** @type {{ text: string, at: number }[]} */
const captions = await page.evaluate(() => window.captions);
const delays = PHRASES.map((phrase, index) => {
  const caption = captions.find(({ text }) => text.includes(phrase.split(" ").at(-1)));
  assert.ok(caption, `no caption ends "${phrase}": ${JSON.stringify(captions)}`);
  return Math.round(caption.at - startedAt - endsMs[index]);
}).sort((a, b) => a - b);
console.log(
  JSON.stringify({
    model,
    cores: Number(((cpuMs(worker.pid) - cpuBefore) / (endsMs.at(-1) - MARGIN_MS)).toFixed(2)),
    resident_kib: Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${worker.pid}/status`, "utf8"))[1]),
    delay_ms: { median: delays[delays.length >> 1], max: delays.at(-1) },
    captions: captions.map(({ text }) => text),
  }),
);

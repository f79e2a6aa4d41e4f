/**
 * `node install.mjs DATA_DIR COMMAND…`, for test_install.py. Runs COMMAND, an installed `keystone up` that must choose DATA_DIR,
 * publishes by RTMP, and checks that the web UI plays video and audio by WebRTC.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { launch, plays } from "../browser/browser.mjs";

const RUN_TIMEOUT_MS = 300_000;
const PLAY_TIMEOUT_MS = 90_000;
const ENCODER = `-v error -nostdin -re -f lavfi -i testsrc2=size=160x90:rate=15 -re -f lavfi -i sine
  -c:v libx264 -preset ultrafast -tune zerolatency -g 15 -c:a aac -f flv`;

/**
 * Reads what `keystone up` prints until the cluster is ready.
 * @param {import("node:stream").Readable} stdout
 * @returns {Promise<string>}
 */
async function readBanner(stdout) {
  let banner = "";
  for await (const line of createInterface({ input: stdout })) {
    if (line.startsWith("Ctrl-C")) return banner;
    banner += `${line}\n`;
  }
  throw new Error(`keystone up exited before it was ready:\n${banner}`);
}

/**
 * @param {string} url
 * @param {object} body
 * @param {Record<string, string>} [headers]
 * @returns {Promise<Record<string, any>>}
 */
async function post(url, body, headers = {}) {
  const request = { method: "POST", headers: { "content-type": "application/json", ...headers } };
  const response = await fetch(url, { ...request, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`POST ${url}: ${response.status} ${await response.text()}`);
  return response.json();
}

/**
 * Runs in the browser: whether the player's WebRTC audio track carries a signal.
 * @returns {boolean}
 */
function isAudible() {
  const stream = document.querySelector(".stage video")?.srcObject;
  const track = stream?.getAudioTracks()[0];
  if (!track) return false;
  if (!track.analyser) {
    const context = new AudioContext();
    track.analyser = context.createAnalyser();
    context.createMediaStreamSource(stream).connect(track.analyser);
  }
  const samples = new Float32Array(track.analyser.fftSize);
  track.analyser.getFloatTimeDomainData(samples);
  return samples.some((sample) => sample > 0.02);
}

const [dataDir, program, ...args] = process.argv.slice(2);
const keystone = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"], timeout: RUN_TIMEOUT_MS });
const exited = once(keystone, "exit");
let encoder;
let browser;
try {
  const banner = await readBanner(keystone.stdout);
  assert.match(banner, /built-in.*github\.com\/ossrs\/srs/s);
  const { api, email, password } = JSON.parse(await readFile(`${dataDir}/admin.json`, "utf8"));
  const authorization = `Bearer ${(await post(`${api}/v1/auth/login`, { email, password })).access_token}`;
  const created = await post(`${api}/v1/streams`, { title: "Installed", visibility: "public" }, { authorization });
  const { stream, stream_key: key } = created;
  const target = `${/rtmp:\/\/\S+\/live/.exec(banner)[0]}/${stream.id}?token=${key}`;
  encoder = spawn("ffmpeg", [...ENCODER.split(/\s+/), target], { stdio: "inherit" });

  browser = await launch();
  const page = await browser.newPage();
  page.setDefaultTimeout(PLAY_TIMEOUT_MS);
  await page.goto(new URL("/docs/", api).href);
  assert.equal(await page.title(), "Getting started · Keystone manual");
  assert.equal((await page.goto(new URL(`/watch/${stream.id}`, api).href)).status(), 200);
  await plays(page, 30, PLAY_TIMEOUT_MS);
  await page.waitForFunction(isAudible, undefined, { polling: 100 });
} finally {
  encoder?.kill("SIGKILL");
  await browser?.close();
  keystone.kill();
  await exited;
}
assert.equal(keystone.exitCode, 0);

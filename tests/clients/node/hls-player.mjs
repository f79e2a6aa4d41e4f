/**
 * Plays HLS in a third-party player, for `keystone-trials players`.
 *
 *     node hls-player.mjs PLAYER URL SECONDS FILE [--dropout | --preload]
 *
 * SECONDS count from the first moving frame. FILE gets the decoded frames and audio, in the format of `Samples` in
 * tests/trials/src/matrix/browser.rs. After a failure, the last line of standard error is its reason.
 * With --dropout, the first moving frame creates a file like FILE with the extension `started`, upon which the encoder is interrupted.
 * With --preload, Chromium's own player starts only when it shows a frame and has loaded its first three segments.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, constants, existsSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import net from "node:net";
import { tmpdir } from "node:os";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const WIDTH = 32;
const HEIGHT = 18;
const SAMPLE_RATE = 8000;
const AUDIO_CHUNK_MS = 100;
/** Includes starting a browser with a new profile. */
const START_TIMEOUT_MS = 45_000;
const POLL_INTERVAL_MS = 100;
/** VLC does not run as root. */
const NOBODY = 65_534;
const LIBRARIES = {
  hls: "../../../web/node_modules/hls.js/dist/hls.min.js",
  shaka: "node_modules/shaka-player/dist/shaka-player.compiled.js",
  videojs: "node_modules/video.js/dist/video.min.js",
};

const [player, url, seconds, file, flag] = process.argv.slice(2);
const dropout = flag === "--dropout";
const home = mkdtempSync(`${tmpdir()}/keystone-player-`);
/** Keeps the players away from the user's profiles, display, loudspeakers and buses. */
const env = {
  PATH: process.env.PATH,
  HOME: home,
  XDG_RUNTIME_DIR: home,
  PULSE_SERVER: `unix:${home}/audio`,
  DBUS_SESSION_BUS_ADDRESS: "disabled:",
  DBUS_SYSTEM_BUS_ADDRESS: "disabled:",
  GST_REGISTRY: new URL("node_modules/.gstreamer-registry", import.meta.url).pathname,
};
/** @type {{frames: [number, number, string][], audio: [number, string][], captions: [number, string][]}} */
const samples = { frames: [], audio: [], captions: [] };
/** @type {import("node:child_process").ChildProcess[]} */
const children = [];
/** @type {string | undefined} */
let failure;

/** @param {string | undefined} reason */
function fail(reason) {
  failure ??= reason;
}

/** @type {(what: string, holds: () => unknown, timeoutMs?: number) => Promise<void>} */
async function until(what, holds, timeoutMs = START_TIMEOUT_MS) {
  const deadline = Date.now() + timeoutMs;
  while (!holds()) {
    if (failure) throw new Error(failure);
    if (Date.now() > deadline) throw new Error(`no ${what} within ${timeoutMs} ms`);
    await sleep(POLL_INTERVAL_MS);
  }
}

/**
 * Starts a program in a process group of its own.
 * @param {string} program
 * @param {string[]} args
 * @param {(number | "pipe")[]} outputs descriptors from 1 on
 * @param {number} [uid]
 * @returns {import("node:stream").Readable[]} the pipes, by descriptor
 */
function start(program, args, outputs = [2, 2], uid = undefined) {
  const child = spawn(program, args, { env, uid, detached: true, stdio: ["ignore", ...outputs] });
  child.on("error", () => fail(`${program} is not installed: run tests/clients/setup players`));
  child.on("exit", (code, signal) => fail(`${program} exited with ${code ?? signal}`));
  children.push(child);
  return child.stdio;
}

/** @type {(pipe: import("node:stream").Readable, bytes: number, take: (base64: string) => void) => void} */
function readChunks(pipe, bytes, take) {
  pipe.on("readable", () => {
    for (let chunk = pipe.read(bytes); chunk; chunk = pipe.read(bytes)) take(chunk.toString("base64"));
  });
}

/** Starts a private sound server, and records what is played on it. @returns {Promise<void>} */
async function recordAudio() {
  const modules = ["module-null-sink rate=48000 norewinds=1", `module-native-protocol-unix socket=${home}/audio auth-anonymous=1`];
  start("pulseaudio", ["-n", "--exit-idle-time=-1", "--realtime=no", "--log-level=error", ...modules.map((module) => `--load=${module}`)]);
  await until("sound server", () => existsSync(`${home}/audio`));
  const format = ["--format=s16le", `--rate=${SAMPLE_RATE}`, "--channels=2", `--latency-msec=${AUDIO_CHUNK_MS}`];
  const [, pipe] = start("parec", ["--device=null.monitor", ...format], ["pipe", 2]);
  readChunks(pipe, (4 * SAMPLE_RATE * AUDIO_CHUNK_MS) / 1000, (chunk) => {
    const previous = samples.audio.at(-1);
    samples.audio.push([previous ? previous[0] + AUDIO_CHUNK_MS : Date.now() - AUDIO_CHUNK_MS, chunk]);
  });
}

/**
 * Serves the page. As the browsers' proxy, it also refuses their requests to other hosts.
 * @param {"hls" | "shaka" | "videojs" | "native"} library
 * @returns {Promise<URL>}
 */
async function servePage(library) {
  /** @type {(path?: string) => Buffer | string} */
  const read = (path) => (path ? readFileSync(new URL(path, import.meta.url)) : "");
  const scripts = { "/library.js": read(LIBRARIES[library]), "/page.js": read("hls-page.mjs") };
  const page = '<!doctype html><video autoplay crossorigin width=64></video><script src="/library.js"></script><script type=module src="/page.js"></script>';
  const server = http.createServer(async (request, response) => {
    if (request.url.startsWith("/?")) return response.setHeader("content-type", "text/html").end(page);
    if (request.url in scripts) return response.setHeader("content-type", "text/javascript").end(scripts[request.url]);
    if (request.url !== "/report") return response.writeHead(404).end();
    const report = await json(request);
    samples.frames.push(...report.frames);
    samples.captions.push(...report.captions);
    for (const line of report.log) console.error(line);
    fail(report.failure);
    response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return new URL(`http://127.0.0.1:${server.address().port}/?${new URLSearchParams({ library, url, flag: flag ?? "" })}`);
}

/** @param {URL} page */
function chromium(page) {
  const flags = ["--headless", "--disable-gpu", "--window-size=300,200", "--no-first-run", "--disable-background-networking", "--autoplay-policy=no-user-gesture-required"];
  if (process.getuid() === 0) flags.push("--no-sandbox");
  start(process.env.CHROMIUM ?? "chromium", [...flags, `--proxy-server=${page.host}`, `--user-data-dir=${home}/profile`, page.href]);
}

/** @param {URL} page */
function firefox(page) {
  const preferences = {
    "media.autoplay.default": 0,
    "network.dns.disabled": true,
    "network.connectivity-service.enabled": false,
    "network.proxy.type": 1,
    "network.proxy.failover_direct": false,
    "network.proxy.http": page.hostname,
    "network.proxy.http_port": Number(page.port),
    "network.proxy.ssl": page.hostname,
    "network.proxy.ssl_port": Number(page.port),
  };
  const lines = Object.entries(preferences).map(([name, value]) => `user_pref("${name}", ${JSON.stringify(value)});\n`);
  writeFileSync(`${home}/user.js`, lines.join(""));
  start("firefox-esr", ["--headless", "--no-remote", "--profile", home, page.href]);
}

/** @type {(page: URL) => Promise<void>} */
async function webkit(page) {
  const [, , , display] = start("Xvfb", ["-displayfd", "3", "-nolisten", "tcp", "-screen", "0", "400x300x24"], [2, 2, "pipe"]);
  display.once("data", (number) => Object.assign(env, { DISPLAY: `:${Number(number)}` }));
  await until("display", () => env.DISPLAY);
  const program = readdirSync("/usr/lib").map((dir) => `/usr/lib/${dir}/webkit2gtk-4.1/MiniBrowser`).find(existsSync);
  start(program ?? "MiniBrowser", ["--autoplay-policy=allow", "--geometry=300x200", page.href]);
}

/** @param {"playbin" | "playbin3"} element */
function gstreamer(element) {
  const caps = `video/x-raw,format=GRAY8,width=${WIDTH},height=${HEIGHT}`;
  const sink = `video-sink="videoconvert ! videoscale method=nearest-neighbour ! capsfilter caps=${caps} ! fdsink fd=3 sync=true"`;
  const [, , , pipe] = start("gst-launch-1.0", ["-q", element, `uri=${url}`, sink], [2, 2, "pipe"]);
  readChunks(pipe, WIDTH * HEIGHT, (pixels) => samples.frames.push([Date.now(), 0, pixels]));
}

/** mpv's terminal output presents each frame on time, as one colour code per pixel. */
function mpv() {
  const output = ["--vo=tct", "--vo-tct-algo=plain", `--vo-tct-width=${WIDTH}`, `--vo-tct-height=${HEIGHT}`, "--keepaspect=no"];
  const [, pipe] = start("mpv", ["--really-quiet", "--ao=pulse", `--vf=scale=${WIDTH}:${HEIGHT}:flags=neighbor`, ...output, url], ["pipe", 2]);
  let rest = "";
  /** @type {number[]} */
  const pixels = [];
  pipe.on("data", (data) => {
    const codes = (rest + data).split("m");
    rest = codes.pop();
    for (const code of codes) {
      const green = /\[48;2;\d+;(\d+);\d+$/.exec(code)?.[1];
      if (green && pixels.push(Number(green)) === WIDTH * HEIGHT) samples.frames.push([Date.now(), 0, Buffer.from(pixels.splice(0)).toString("base64")]);
    }
  });
}

/** VLC writes each frame that it presents to a FIFO, in the YUV4MPEG2 format. */
function vlc() {
  const fifo = `${home}/video`;
  execFileSync("mkfifo", ["-m", "666", fifo]);
  chmodSync(home, 0o777);
  const output = ["--aout=pulse", "--vout=yuv", "--yuv-yuv4mpeg2", `--yuv-file=${fifo}`, "--no-video-title-show"];
  start("vlc", ["--intf=dummy", "--no-dbus", "--play-and-exit", ...output, url], [2, 2], process.getuid() === 0 ? NOBODY : undefined);
  let data = Buffer.alloc(0);
  let width = 0;
  let height = 0;
  new net.Socket({ fd: openSync(fifo, constants.O_RDWR | constants.O_NONBLOCK), writable: false }).on("data", (chunk) => {
    data = Buffer.concat([data, chunk]);
    for (let end = data.indexOf("\n") + 1; end > 0; end = data.indexOf("\n") + 1) {
      const size = /^YUV4MPEG2 W(\d+) H(\d+)/.exec(data.toString("latin1", 0, end));
      const next = size ? end : end + width * height * 1.5;
      if (data.length < next) return;
      if (size) {
        width = Number(size[1]);
        height = Number(size[2]);
      } else {
        /** @type {(pixel: number) => number} */
        const at = (pixel) => Math.floor(((Math.floor(pixel / WIDTH) + 0.5) * height) / HEIGHT) * width + Math.floor((((pixel % WIDTH) + 0.5) * width) / WIDTH);
        samples.frames.push([Date.now(), 0, Buffer.from(Array.from({ length: WIDTH * HEIGHT }, (_, pixel) => data[end + at(pixel)])).toString("base64")]);
      }
      data = data.subarray(next);
    }
  });
}

/** @type {Record<string, () => Promise<void> | void>} */
const players = {
  "hls-js": () => servePage("hls").then(chromium),
  shaka: () => servePage("shaka").then(chromium),
  "video-js": () => servePage("videojs").then(chromium),
  chromium: () => servePage("native").then(chromium),
  firefox: () => servePage("hls").then(firefox),
  webkit: () => servePage("hls").then(webkit),
  playbin: () => gstreamer("playbin"),
  playbin3: () => gstreamer("playbin3"),
  mpv,
  vlc,
};

for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => fail("interrupted"));
let error;
try {
  await recordAudio();
  await players[player]();
  await until("video", () => samples.frames.length > 1);
  if (dropout) writeFileSync(file.replace(/json$/, "started"), "");
  await until("end", () => Date.now() > samples.frames[1][0] + seconds * 1000, Infinity);
} catch (thrown) {
  error = thrown;
}
writeFileSync(file, JSON.stringify(samples));
for (const child of children.reverse()) {
  if (!child.pid || child.exitCode !== null || child.signalCode !== null) continue;
  // Xvfb has a lock file to remove.
  process.kill(-child.pid, child.spawnfile === "Xvfb" ? "SIGTERM" : "SIGKILL");
  await once(child, "exit");
}
rmSync(home, { recursive: true, force: true, maxRetries: 5 });
if (!error) process.exit(0);
console.error(error.message);
process.exit(1);

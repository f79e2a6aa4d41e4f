/** Starts WebKitGTK on a virtual display. Playwright drives only its own build of WebKit, which it would have to download. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { until } from "./element.mjs";

const VIEW = fileURLToPath(new URL("webkit_view.py", import.meta.url));
/** Includes GStreamer's first scan of its plugins. */
const ANSWER_TIMEOUT_MS = 60_000;

/**
 * @typedef {object} View
 * @property {(url: string) => Promise<void>} open
 * @property {(state: DocumentVisibilityState) => Promise<void>} setVisibility
 * @property {<A, R>(work: string | ((argument: A) => R), argument?: A) => Promise<Awaited<R>>} evaluate
 * @property {() => (x: number, y: number) => boolean} readScreen tells which pixels are bright now
 * @property {(path: string) => void} screenshot
 */

/**
 * @param {string} program
 * @param {string[]} args
 * @param {Record<string, string | undefined>} env
 * @returns {{ write: (line: string) => void, read: () => Promise<string>, stop: () => Promise<void> }}
 */
function start(program, args, env) {
  const child = spawn(program, args, { env, detached: true });
  let log = "";
  /** @param {unknown} text */
  const note = (text) => {
    log += text;
  };
  child.on("error", note);
  child.stdin.on("error", note);
  child.stderr.on("data", note);
  const closed = new Promise((done) => child.once("close", done));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return {
    write: (line) => void child.stdin.write(`${line}\n`),
    async read() {
      const timeout = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
      const line = await Promise.race([lines.next(), once(timeout, "abort")]);
      timeout.throwIfAborted();
      if (line.done) throw new Error(`${program} ended; has scripts/setup.sh webkit run? ${log.slice(-300)}`);
      return line.value;
    },
    async stop() {
      if (child.pid && child.exitCode === null && child.signalCode === null) process.kill(-child.pid, "SIGTERM");
      await closed;
    },
  };
}

/** @type {(dump: Buffer) => (x: number, y: number) => boolean} Reads the green of an XWD image with 32 bits per pixel. */
function brightPixels(dump) {
  const headerBytes = dump.readUInt32BE(0);
  const lineBytes = dump.readUInt32BE(48);
  const paletteBytes = 12 * dump.readUInt32BE(76);
  return (x, y) => dump[headerBytes + paletteBytes + Math.floor(y) * lineBytes + Math.floor(x) * 4 + 1] > 128;
}

/**
 * @param {() => void} prepare runs in each page, before its scripts
 * @param {(view: View) => Promise<void>} use
 * @returns {Promise<void>}
 */
export async function withWebkit(prepare, use) {
  const home = mkdtempSync(`${tmpdir()}/keystone-webkit-`);
  // Keeps it away from the user's profile, display, loudspeakers and buses.
  const env = {
    PATH: process.env.PATH,
    HOME: home,
    XDG_RUNTIME_DIR: home,
    LANG: "C.UTF-8",
    DBUS_SESSION_BUS_ADDRESS: "disabled:",
    DBUS_SYSTEM_BUS_ADDRESS: "disabled:",
    PULSE_SERVER: `unix:${home}/audio`,
  };
  const screen = start("Xvfb", ["-displayfd", "1", "-nolisten", "tcp", "-fbdir", home, "-screen", "0", "420x560x24"], env);
  const modules = ["module-null-sink norewinds=1", `module-native-protocol-unix socket=${home}/audio auth-anonymous=1`];
  const sound = start("pulseaudio", ["-n", "--exit-idle-time=-1", "--realtime=no", ...modules.map((module) => `--load=${module}`)], env);
  let browser;
  try {
    const display = `:${await screen.read()}`;
    await until("a sound server", () => existsSync(`${home}/audio`));
    // Only the system's Python has the bindings.
    browser = start("/usr/bin/python3", [VIEW, `(${prepare})()`], { ...env, DISPLAY: display });
    /** @param {object} command */
    const ask = async (command) => {
      browser.write(JSON.stringify(command));
      const { value, error } = JSON.parse(await browser.read());
      if (error) throw new Error(error);
      return value;
    };
    await use({
      open: (url) => ask({ open: url }),
      setVisibility: (state) => ask({ shown: state === "visible" }),
      evaluate: (work, argument) => ask({ run: `return (await (${work})(${JSON.stringify(argument)})) ?? null` }),
      readScreen: () => brightPixels(readFileSync(`${home}/Xvfb_screen0`)),
      screenshot: (path) => void execFileSync("ffmpeg", [..."-v error -y -f x11grab -draw_mouse 0 -i".split(" "), display, "-frames:v", "1", path]),
    });
  } finally {
    await browser?.stop();
    await sound.stop();
    await screen.stop();
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  }
}

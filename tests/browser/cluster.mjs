/** A cluster for one run: `keystone up` with its data in a folder of its own, ended and removed after. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, cpSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

export const PROGRAM = process.env.KEYSTONE_BIN ?? fileURLToPath(new URL("../../target/debug/keystone", import.meta.url));
const READY_MS = 90_000;
const STOP_MS = 30_000;
/** As Rust and Go print it, with the next line, which has Rust's message. */
const PANIC = /^.*(\bpanicked\b|\bpanic: |\bpanic serving\b).*(\n.*)?/gm;

/**
 * @param {string[]} flags further ones for `keystone up`
 * @param {Record<string, string>} settings further environment variables
 */
export async function startCluster(flags = [], settings = {}) {
  const data = mkdtempSync(`${tmpdir()}/ks-web-`);
  // Under root, the stores would otherwise get a folder in /var/lib.
  chmodSync(data, 0o755);
  const args = ["up", "--json", "--data", data, "--port-base", process.env.KEYSTONE_PORT_BASE ?? "free", ...flags];
  const child = spawn(PROGRAM, args, { stdio: ["ignore", "pipe", "pipe"], env: { ...process.env, REGISTRATION: "open", ...settings } });
  const ended = new Promise((done) => child.once("close", done));
  let report = "";
  child.on("error", (cause) => {
    report += cause.message;
  });
  child.stderr.on("data", (bytes) => {
    report += bytes;
  });
  /** @param {() => void} [inspect] runs when all processes have ended, before the folder is removed */
  const stop = async (inspect) => {
    child.kill("SIGTERM");
    const timer = setTimeout(() => child.kill("SIGKILL"), STOP_MS);
    await ended;
    clearTimeout(timer);
    try {
      inspect?.();
    } finally {
      rmSync(data, { recursive: true, force: true });
    }
  };
  const printed = once(createInterface(child.stdout), "line", { signal: AbortSignal.timeout(READY_MS) });
  const [line] = await Promise.race([printed, ended.then(() => [])]).catch(() => []);
  if (!line) {
    await stop();
    throw new Error(`keystone up did not come up:\n${report}`);
  }
  const addresses = JSON.parse(line);
  return {
    base: addresses.web,
    data,
    report: () => report,
    admin: JSON.parse(readFileSync(`${data}/admin.json`, "utf8")),
    killNode: (node) => kill(child.pid, data, node),
    edges: () => edges(child.pid, data, addresses.edges),
    panics: () => panics(data, report),
    saveLogs(folder) {
      cpSync(`${data}/log`, folder, { recursive: true });
      writeFileSync(`${folder}/keystone.log`, report);
    },
    stop,
  };
}

/** The panics in the logs of all processes. `report` is the output of `keystone up` itself. */
function panics(data, report) {
  const logs = readdirSync(`${data}/log`).map((name) => [name, readFileSync(`${data}/log/${name}`, "utf8")]);
  return [["keystone up", report], ...logs].flatMap(([name, log]) => (log.match(PANIC) ?? []).map((lines) => `${name}: ${lines}`));
}

/** What `inspect` returns for each child process of `parent`, unless that is undefined. */
function children(parent, inspect) {
  return readdirSync("/proc").flatMap((pid) => {
    try {
      const isChild = readFileSync(`/proc/${pid}/status`, "utf8").includes(`\nPPid:\t${parent}\n`);
      return (isChild && /^\d+$/.test(pid) ? inspect(Number(pid)) : undefined) ?? [];
    } catch {
      // It is no process, or has ended since.
      return [];
    }
  });
}

/** Kills the media node that works in that node's folder. */
function kill(parent, data, node) {
  const found = children(parent, (pid) => (readlinkSync(`/proc/${pid}/cwd`) === `${data}/${node}` ? pid : undefined));
  if (found.length !== 1) throw new Error(`${found.length} processes look like ${node}`);
  process.kill(found[0], "SIGKILL");
}

/** The running edges, with their ports. Only root may inspect an edge's process, so its log names the PID. */
function edges(parent, data, planned) {
  const running = children(parent, (pid) => pid);
  return planned.flatMap(({ name, http_port, webrtc_port, rtmp_port }) => {
    const starts = readFileSync(`${data}/log/${name}.log`, "utf8").matchAll(/edge-gateway serves.*\bpid\W+(\d+)/g);
    const pid = Number([...starts].at(-1)?.[1]);
    return running.includes(pid) ? [{ pid, http: http_port, rtmp: rtmp_port, rtc: webrtc_port }] : [];
  });
}

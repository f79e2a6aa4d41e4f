/** A cluster for one run: `keystone up` with its data in a folder of its own, ended and removed after. */
import { spawn } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";

const READY_MS = 90_000;
const STOP_MS = 30_000;

/**
 * @param {string[]} flags further ones for `keystone up`
 * @param {Record<string, string>} settings further environment variables
 */
export async function startCluster(flags = [], settings = {}) {
  const program = process.env.KEYSTONE_BIN ?? fileURLToPath(new URL("../../target/debug/keystone", import.meta.url));
  const data = mkdtempSync(`${tmpdir()}/ks-web-`);
  const args = ["up", "--data", data, "--port-base", process.env.KEYSTONE_PORT_BASE ?? "free", ...flags];
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], env: { ...process.env, ...settings } });
  const ended = new Promise((done) => child.once("close", done));
  const said = [];
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (bytes) => said.push(String(bytes)));
  const stop = async () => {
    child.kill("SIGTERM");
    const timer = setTimeout(() => child.kill("SIGKILL"), STOP_MS);
    await ended;
    clearTimeout(timer);
    rmSync(data, { recursive: true, force: true });
  };
  const ready = await Promise.race([heard(said, child), ended.then(() => false)]);
  if (!ready) {
    await stop();
    throw new Error(`keystone up did not come up:\n${said.join("")}`);
  }
  return {
    base: /^web +(\S+)$/m.exec(said.join(""))?.[1],
    data,
    report: said.join(""),
    admin: JSON.parse(readFileSync(`${data}/admin.json`, "utf8")),
    killNode: (node) => kill(child.pid, data, node),
    edges: () => edges(child.pid, data, said.join("")),
    stop,
  };
}

/** Whether it said that it is up, in time. */
function heard(said, child) {
  return new Promise((done) => {
    const timer = setTimeout(() => done(false), READY_MS);
    const look = () => {
      if (!said.join("").includes("Ctrl-C stops everything")) return;
      clearTimeout(timer);
      done(true);
    };
    child.stdout.on("data", look);
    child.stderr.on("data", look);
  });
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

/** The running edges, with their RTMP and WebRTC ports. Only root may inspect an edge's process, so its log names the PID. */
function edges(parent, data, report) {
  const running = children(parent, (pid) => pid);
  return [...report.matchAll(/^(edge-\d+) .* webrtc \S+:(\d+), rtmp (\d+)/gm)].flatMap(([, name, rtc, rtmp]) => {
    const starts = readFileSync(`${data}/log/${name}.log`, "utf8").matchAll(/edge-gateway serves.*\bpid\W+(\d+)/g);
    const pid = Number([...starts].at(-1)?.[1]);
    return running.includes(pid) ? [{ pid, rtmp, rtc }] : [];
  });
}

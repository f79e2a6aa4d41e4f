/**
 * The page in real browsers against a real cluster. `node tests/browser/run.mjs [short|all|NAME…]`, names as in `scenarios.mjs`; `short` is what `make test-ci`
 * runs. Prints one JSON line for each scenario, and the counts; exit 1 when one failed, or else 75 when one timed out while other processes overloaded the machine.
 *
 * KEYSTONE_URL          a running cluster's address; without it `keystone up` is started for the run and ended after it
 * KEYSTONE_BIN          the program `keystone`, target/debug/keystone
 * KEYSTONE_PORT_BASE    --port-base of that cluster, free
 * CHROMIUM              the browser, /usr/bin/chromium
 * KEYSTONE_E2E_CAMERA   a file in place of the fake camera's own picture
 * KEYSTONE_SCREENSHOTS  folder for pictures, .keystone/screenshots at the top of the tree
 * KEYSTONE_E2E_SECONDS  how long frames have to go on rising, 5
 */
import { mkdir } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { accounts } from "./accounts.mjs";
import { launch } from "./browser.mjs";
import { cameras } from "./cameras.mjs";
import { captions } from "./captions.mjs";
import { clips } from "./clips.mjs";
import { startCluster } from "./cluster.mjs";
import { codecs } from "./codecs.mjs";
import { cues } from "./cues.mjs";
import { docs } from "./docs.mjs";
import { backup, dropout, resume } from "./dropout.mjs";
import { element } from "./element.mjs";
import { embed } from "./embed.mjs";
import { encoder } from "./encoder.mjs";
import { company, event, mail } from "./event.mjs";
import { example } from "./example.mjs";
import { expiry } from "./expiry.mjs";
import { https } from "./https.mjs";
import { EXIT_INCONCLUSIVE, watchInterference } from "./interference.mjs";
import { layout } from "./layout.mjs";
import { limits } from "./limits.mjs";
import { managers } from "./managers.mjs";
import { newcomer } from "./newcomer.mjs";
import { install, phone } from "./phone.mjs";
import { player, tracks } from "./player.mjs";
import { presenter } from "./presenter.mjs";
import { push } from "./push.mjs";
import { recording } from "./recording.mjs";
import { rehearsal } from "./rehearsal.mjs";
import { rtc } from "./rtc.mjs";
import { away, devices, hls, live, looks, nodes, share } from "./scenarios.mjs";
import { sites } from "./sites.mjs";
import { source } from "./source.mjs";
import { speech } from "./speech.mjs";
import { states } from "./states.mjs";
import { takeover } from "./takeover.mjs";
import { timeline } from "./timeline.mjs";
import { upgrade } from "./upgrade.mjs";
import { webkit } from "./webkit.mjs";

const SCENARIOS = new Map(
  Object.entries({
    live,
    newcomer,
    phone,
    install,
    https,
    embed,
    sites,
    element,
    example,
    docs,
    share,
    recording,
    player,
    tracks,
    captions,
    cues,
    speech,
    timeline,
    clips,
    expiry,
    limits,
    codecs,
    takeover,
    accounts,
    managers,
    event,
    mail,
    company,
    devices,
    presenter,
    rehearsal,
    away,
    nodes,
    upgrade,
    hls,
    encoder,
    dropout,
    backup,
    resume,
    source,
    cameras,
    rtc,
    layout,
    looks,
    states,
    push,
    webkit,
  }),
);
const SHORT = ["live", "share", "takeover"];
/** `speech` downloads a model, and has a stage of its own. */
const ALL = [...SCENARIOS.keys()].filter((name) => name !== "speech");
/** Needs a cluster of our own: its processes are killed, its administrator is known. */
const OWN = ["accounts", "nodes", "upgrade", "cues", "push", "source", "expiry", "limits", "layout", "looks"];
/** A killed process stays away until the others have taken over. */
const SLOW_RESTARTS = ["--restart-delay", "10s"];
/** WebRTC by proxies only, of which there is none: nothing of UDP gets out, as behind many firewalls. */
const NO_UDP = [
  "--force-webrtc-ip-handling-policy=disable_non_proxied_udp",
  "--webrtc-ip-handling-policy=disable_non_proxied_udp",
];

const folder =
  process.env.KEYSTONE_SCREENSHOTS ?? fileURLToPath(new URL("../../.keystone/screenshots", import.meta.url));
const seconds = Number(process.env.KEYSTONE_E2E_SECONDS ?? 5);
const wanted = process.argv.slice(2).flatMap((name) => ({ short: SHORT, all: ALL })[name] ?? [name]);
const names = wanted.length > 0 ? wanted : ALL;

let failed = 0;
let inconclusive = 0;
let passed = 0;
await mkdir(folder, { recursive: true });
const cluster = process.env.KEYSTONE_URL
  ? { base: process.env.KEYSTONE_URL.replace(/\/+$/, ""), stop: async () => undefined }
  : await startCluster(SLOW_RESTARTS, {
      ...(names.includes("source") && { SOURCE_NETWORKS: "127.0.0.1/32" }),
      ...(names.includes("example") && { WEBHOOK_NETWORKS_FOR_USERS: "127.0.0.1/32" }),
    });
try {
  for (const name of names) await one(name);
} finally {
  await cluster.stop();
}
console.log(`# pass ${passed}\n# fail ${failed}`);
if (failed) process.exitCode = 1;
else if (inconclusive) process.exitCode = EXIT_INCONCLUSIVE;

async function one(name) {
  const scenario = SCENARIOS.get(name);
  if (!scenario) throw new Error(`no scenario ${name}: ${ALL.join(", ")}`);
  if (OWN.includes(name) && !cluster.admin)
    throw new Error(`${name} needs a cluster of its own: leave KEYSTONE_URL out`);
  const started = Date.now();
  const said = [];
  let step = "start Chromium";
  let metDefect = false;
  const browser = await launch();
  const blocked = name === "hls" ? await launch(NO_UDP) : undefined;
  const shot = (page, picture) => page.screenshot({ path: `${folder}/${picture}.png`, fullPage: true });
  // A cluster that somebody else has started would count as other load.
  const overload = cluster.admin && watchInterference();
  try {
    const result = await scenario({
      ...cluster,
      browser,
      blocked,
      said,
      shot,
      folder,
      seconds,
      step: (now) => {
        step = now;
      },
      expectedFailure: (defect) => {
        metDefect = true;
        console.log(`expected failure ${name}: ${defect}`);
      },
    });
    if (!metDefect) passed += 1;
    console.log(JSON.stringify({ ok: !metDefect, scenario: name, ms: Date.now() - started, ...result }));
  } catch (cause) {
    const othersPercent = cause?.name === "TimeoutError" && (await overload?.());
    if (othersPercent) inconclusive += 1;
    else failed += 1;
    const outcome = othersPercent ? `inconclusive ${name}, while other processes took ${othersPercent}% of the CPU,` : `FAILED ${name}`;
    const pages = [browser, blocked].flatMap((each) => each?.contexts().flatMap((context) => context.pages()) ?? []);
    const take = (page, index) =>
      page.screenshot({ path: `${folder}/failed-${name}-${index}.png` }).catch(() => undefined);
    await Promise.all(pages.map(take));
    console.error(
      `${outcome} at "${step}": ${String(cause?.message ?? cause)
        .split("\n")
        .slice(0, 6)
        .join("\n  ")}`,
    );
    console.error(`  pictures in ${folder}`);
    for (const line of [...new Set(said)].slice(0, 8)) console.error(`  the page said: ${line}`);
  } finally {
    await Promise.all([browser.close(), blocked?.close(), overload?.()]);
  }
}

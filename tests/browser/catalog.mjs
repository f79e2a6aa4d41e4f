/** Every scenario, when it runs, and on which cluster. */
import { accounts } from "./accounts.mjs";
import { cameras } from "./cameras.mjs";
import { captions } from "./captions.mjs";
import { clips } from "./clips.mjs";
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
import { layout } from "./layout.mjs";
import { limits } from "./limits.mjs";
import { managers } from "./managers.mjs";
import { nativeHls } from "./native-hls.mjs";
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
import { webkit, webkitJumps } from "./webkit.mjs";

/**
 * @typedef {object} Scenario It has either `shared` or `own`.
 * @property {string} name
 * @property {"@fixed" | "@drawn" | "@full"} tag Whether a default run has it always, by the seed, or never.
 * @property {number} [seconds] Its measured time with a debug build on two cores. It weighs the draw, and sets the timeout. Only `@full` may lack it.
 * @property {(run: import("./fixtures.mjs").Run) => Promise<object | void>} [shared] Runs on the cluster that others use too.
 * @property {(tools: import("./fixtures.mjs").Tools) => Promise<object | void>} [own] Starts a cluster, because it damages it or needs settings.
 */

/** A killed process stays away until the others have taken over. */
const SLOW_RESTARTS = ["--restart-delay", "10s"];
const LOCAL_SOURCES = { SOURCE_NETWORKS: "127.0.0.1/32" };
const LOCAL_WEBHOOKS = { WEBHOOK_NETWORKS_FOR_USERS: "127.0.0.1/32" };

function onOwnCluster(scenario, flags, settings) {
  return async (tools) => scenario({ ...(await tools.startCluster(flags, settings)), ...tools });
}

/** @type {Scenario[]} */
export const SCENARIOS = [
  { name: "live", tag: "@fixed", seconds: 78, shared: live },
  { name: "share", tag: "@fixed", seconds: 23, shared: share },
  { name: "takeover", tag: "@fixed", seconds: 32, shared: takeover },
  { name: "accounts", tag: "@fixed", seconds: 36, shared: accounts },
  { name: "recording", tag: "@fixed", seconds: 52, shared: recording },
  { name: "hls", tag: "@fixed", seconds: 41, shared: hls },
  { name: "embed", tag: "@fixed", seconds: 54, shared: embed },
  { name: "managers", tag: "@drawn", seconds: 24, shared: managers },
  { name: "install", tag: "@drawn", seconds: 4, shared: install },
  { name: "https", tag: "@drawn", seconds: 19, own: https },
  { name: "docs", tag: "@drawn", seconds: 14, shared: docs },
  { name: "newcomer", tag: "@full", shared: newcomer },
  { name: "phone", tag: "@full", shared: phone },
  { name: "sites", tag: "@full", shared: sites },
  { name: "element", tag: "@full", shared: element },
  { name: "example", tag: "@full", own: onOwnCluster(example, [], LOCAL_WEBHOOKS) },
  { name: "player", tag: "@full", shared: player },
  { name: "tracks", tag: "@full", shared: tracks },
  { name: "captions", tag: "@full", shared: captions },
  { name: "cues", tag: "@full", own: onOwnCluster(cues) },
  { name: "timeline", tag: "@full", own: timeline },
  { name: "clips", tag: "@full", own: clips },
  { name: "expiry", tag: "@full", own: onOwnCluster(expiry) },
  { name: "limits", tag: "@full", own: onOwnCluster(limits) },
  { name: "codecs", tag: "@full", shared: codecs },
  { name: "event", tag: "@full", own: event },
  { name: "mail", tag: "@full", own: mail },
  { name: "company", tag: "@full", own: company },
  { name: "devices", tag: "@full", shared: devices },
  { name: "presenter", tag: "@full", shared: presenter },
  { name: "rehearsal", tag: "@full", shared: rehearsal },
  { name: "away", tag: "@full", shared: away },
  { name: "nodes", tag: "@full", own: onOwnCluster(nodes, SLOW_RESTARTS) },
  { name: "upgrade", tag: "@full", own: onOwnCluster(upgrade, SLOW_RESTARTS) },
  { name: "native-hls", tag: "@full", shared: nativeHls },
  { name: "encoder", tag: "@full", shared: encoder },
  { name: "dropout", tag: "@full", shared: dropout },
  { name: "backup", tag: "@full", shared: backup },
  { name: "resume", tag: "@full", shared: resume },
  { name: "source", tag: "@full", own: onOwnCluster(source, [], LOCAL_SOURCES) },
  { name: "cameras", tag: "@full", own: cameras },
  { name: "rtc", tag: "@full", shared: rtc },
  { name: "layout", tag: "@full", shared: layout },
  { name: "looks", tag: "@full", own: onOwnCluster(looks) },
  { name: "states", tag: "@full", shared: states },
  { name: "push", tag: "@full", own: onOwnCluster(push, SLOW_RESTARTS) },
  { name: "speech", tag: "@full", shared: speech },
  { name: "webkit", tag: "@full", shared: webkit },
  { name: "webkit-jumps", tag: "@full", shared: webkitJumps },
];

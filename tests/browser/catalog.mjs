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
 * @property {number} seconds Its usual time with a debug build on two cores. It weighs the draw, and sets the timeout.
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
  { name: "live", tag: "@fixed", seconds: 80, shared: live },
  { name: "share", tag: "@fixed", seconds: 35, shared: share },
  { name: "takeover", tag: "@fixed", seconds: 35, shared: takeover },
  { name: "accounts", tag: "@fixed", seconds: 35, shared: accounts },
  { name: "recording", tag: "@fixed", seconds: 35, shared: recording },
  { name: "hls", tag: "@fixed", seconds: 35, shared: hls },
  { name: "embed", tag: "@fixed", seconds: 35, shared: embed },
  { name: "managers", tag: "@fixed", seconds: 35, shared: managers },
  { name: "install", tag: "@drawn", seconds: 10, shared: install },
  { name: "https", tag: "@drawn", seconds: 10, own: https },
  { name: "docs", tag: "@drawn", seconds: 10, shared: docs },
  { name: "newcomer", tag: "@full", seconds: 120, shared: newcomer },
  { name: "phone", tag: "@full", seconds: 120, shared: phone },
  { name: "sites", tag: "@full", seconds: 120, shared: sites },
  { name: "element", tag: "@full", seconds: 120, shared: element },
  { name: "example", tag: "@full", seconds: 120, own: onOwnCluster(example, [], LOCAL_WEBHOOKS) },
  { name: "player", tag: "@full", seconds: 120, shared: player },
  { name: "tracks", tag: "@full", seconds: 120, shared: tracks },
  { name: "captions", tag: "@full", seconds: 120, shared: captions },
  { name: "cues", tag: "@full", seconds: 120, own: onOwnCluster(cues) },
  { name: "timeline", tag: "@full", seconds: 120, own: timeline },
  { name: "clips", tag: "@full", seconds: 120, own: clips },
  { name: "expiry", tag: "@full", seconds: 120, own: onOwnCluster(expiry) },
  { name: "limits", tag: "@full", seconds: 120, own: onOwnCluster(limits) },
  { name: "codecs", tag: "@full", seconds: 120, shared: codecs },
  { name: "event", tag: "@full", seconds: 120, own: event },
  { name: "mail", tag: "@full", seconds: 120, own: mail },
  { name: "company", tag: "@full", seconds: 120, own: company },
  { name: "devices", tag: "@full", seconds: 120, shared: devices },
  { name: "presenter", tag: "@full", seconds: 120, shared: presenter },
  { name: "rehearsal", tag: "@full", seconds: 120, shared: rehearsal },
  { name: "away", tag: "@full", seconds: 120, shared: away },
  { name: "nodes", tag: "@full", seconds: 120, own: onOwnCluster(nodes, SLOW_RESTARTS) },
  { name: "upgrade", tag: "@full", seconds: 120, own: onOwnCluster(upgrade, SLOW_RESTARTS) },
  { name: "native-hls", tag: "@full", seconds: 120, shared: nativeHls },
  { name: "encoder", tag: "@full", seconds: 120, shared: encoder },
  { name: "dropout", tag: "@full", seconds: 120, shared: dropout },
  { name: "backup", tag: "@full", seconds: 120, shared: backup },
  { name: "resume", tag: "@full", seconds: 120, shared: resume },
  { name: "source", tag: "@full", seconds: 120, own: onOwnCluster(source, [], LOCAL_SOURCES) },
  { name: "cameras", tag: "@full", seconds: 120, own: cameras },
  { name: "rtc", tag: "@full", seconds: 120, shared: rtc },
  { name: "layout", tag: "@full", seconds: 120, shared: layout },
  { name: "looks", tag: "@full", seconds: 120, own: onOwnCluster(looks) },
  { name: "states", tag: "@full", seconds: 120, shared: states },
  { name: "push", tag: "@full", seconds: 120, own: onOwnCluster(push, SLOW_RESTARTS) },
  { name: "speech", tag: "@full", seconds: 120, shared: speech },
  { name: "webkit", tag: "@full", seconds: 120, shared: webkit },
  { name: "webkit-jumps", tag: "@full", seconds: 120, shared: webkitJumps },
];

/** A network between the browser and a cluster, with a round trip and a downstream rate that all connections share. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const PACKET_BYTES = 2_800;

/** @typedef {{ kbps: number, roundTripMs: number }} Conditions */

/**
 * Forwards to `base` until the browser closes. `conditions` may change at any time.
 * @param {import("playwright-core").Browser} browser
 * @param {string} base
 * @param {Conditions} conditions
 * @returns {Promise<string>} The address to use in place of `base`.
 */
export async function startLink(browser, base, conditions) {
  const { hostname, port } = new URL(base);
  let freeAt = 0;
  /** @type {(bytes: number, arrivedAt: number) => number} */
  const transmit = (bytes, arrivedAt) => {
    freeAt = Math.max(freeAt, arrivedAt) + (8 * bytes) / conditions.kbps;
    return freeAt;
  };
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ host: hostname, port: Number(port), noDelay: true });
    forward(client, upstream, (_, sentAt) => sentAt + conditions.roundTripMs / 2);
    forward(upstream, client, (bytes, sentAt) => transmit(bytes, sentAt + conditions.roundTripMs / 2));
  });
  await once(server.listen(0, hostname), "listening");
  browser.on("disconnected", () => server.close());
  return `http://${hostname}:${server.address().port}`;
}

/**
 * @param {import("node:net").Socket} from
 * @param {import("node:net").Socket} to
 * @param {(bytes: number, sentAt: number) => number} deliveryTime
 * @returns {void}
 */
function forward(from, to, deliveryTime) {
  let queue = Promise.resolve();
  from.on("data", (data) => {
    const sentAt = performance.now();
    queue = queue.then(async () => {
      for (let at = 0; at < data.length && to.writable; at += PACKET_BYTES) {
        const packet = data.subarray(at, at + PACKET_BYTES);
        const waitMs = deliveryTime(packet.length, sentAt) - performance.now();
        if (waitMs >= 1) await sleep(waitMs);
        to.write(packet);
      }
    });
  });
  from.on("error", () => to.destroy());
  from.on("close", () => queue.then(() => to.destroySoon()));
}

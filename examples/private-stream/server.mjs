/** The backend: owns a private stream, hands out tokens, and receives webhooks. See docs/quickstart.md. */
import { createHmac, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";

const { KEYSTONE_URL = "http://127.0.0.1:8880", KEYSTONE_API_KEY, PORT = "3100", TOKEN_SECONDS = "60" } = process.env;
const WEBHOOK_BYTES_MAX = 65_536;
const WEBHOOK_AGE_MAX_S = 300;
if (!KEYSTONE_API_KEY) throw new Error("set KEYSTONE_API_KEY to a key from Account, API keys");

/** @type {(method: string, path: string, body?: object) => Promise<any>} */
const api = async (method, path, body) => {
  const response = await fetch(new URL(`/api/v1/${path}`, KEYSTONE_URL), {
    method,
    headers: { Authorization: `Bearer ${KEYSTONE_API_KEY}`, "Content-Type": "application/json" },
    body: body ? JSON.stringify(body) : null,
  });
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
  return response.status === 204 ? undefined : response.json();
};

const server = createServer();
await once(server.listen(Number(PORT), "127.0.0.1"), "listening");
const origin = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;

const { stream, ingest } = await api("POST", "streams", { title: "Quickstart", visibility: "private" });
const { webhook, secret } = await api("POST", "webhooks", {
  url: `${origin}/webhook`,
  events: ["stream.live", "stream.ended"],
});

/** @type {(action: "publish" | "play") => Promise<string>} */
const createToken = async (action) => {
  // A real app checks here that the signed-in user may do this.
  const { token } = await api("POST", `streams/${stream.id}/tokens`, { action, ttl_seconds: Number(TOKEN_SECONDS) });
  return token;
};

/** @type {(headers: import("node:http").IncomingHttpHeaders, body: Buffer) => boolean} */
const isAuthentic = (headers, body) => {
  const { "webhook-id": id, "webhook-timestamp": time, "webhook-signature": signatures } = headers;
  const key = Buffer.from(secret.replace("whsec_", ""), "base64");
  const expected = Buffer.from(
    `v1,${createHmac("sha256", key).update(`${id}.${time}.`).update(body).digest("base64")}`,
  );
  const given = String(signatures)
    .split(" ")
    .map((each) => Buffer.from(each));
  const isFresh = Math.abs(Date.now() / 1000 - Number(time)) < WEBHOOK_AGE_MAX_S;
  return isFresh && given.some((each) => each.length === expected.length && timingSafeEqual(each, expected));
};

/** @type {(request: import("node:http").IncomingMessage) => Promise<number>} */
const receiveWebhook = async (request) => {
  let body = Buffer.alloc(0);
  for await (const chunk of request) {
    body = Buffer.concat([body, chunk]);
    if (body.length > WEBHOOK_BYTES_MAX) return 413;
  }
  if (!isAuthentic(request.headers, body)) return 401;
  const { type, data } = JSON.parse(body.toString());
  console.log(`Webhook: ${type} ${data.stream}`);
  return 204;
};

/** @type {(name: string) => Promise<string>} */
const file = (name) => readFile(new URL(name, import.meta.url), "utf8");
const page = (await file("index.html"))
  .replaceAll("{{keystone}}", new URL(KEYSTONE_URL).origin)
  .replace("{{stream}}", stream.id)
  .replace("{{whip}}", ingest.whip);

/** @type {(request: import("node:http").IncomingMessage) => Promise<[status: number, body?: string, type?: string]>} */
const route = async (request) => {
  switch (`${request.method} ${request.url}`) {
    case "GET /":
      return [200, page, "text/html"];
    case "GET /page.js":
      return [200, await file("page.js"), "text/javascript"];
    case "POST /token/publish":
      return [200, await createToken("publish")];
    case "POST /token/play":
      return [200, await createToken("play")];
    case "POST /webhook":
      return [await receiveWebhook(request)];
    default:
      return [404];
  }
};

server.on("request", async (request, response) => {
  try {
    const [status, body, type = "text/plain"] = await route(request);
    response.writeHead(status, { "Content-Type": `${type}; charset=utf-8` }).end(body);
  } catch (error) {
    console.error(error);
    response.writeHead(500).end();
  }
});

process.once("SIGINT", async () => {
  server.close().closeAllConnections();
  await api("DELETE", `webhooks/${webhook.id}`);
  await api("DELETE", `streams/${stream.id}`);
  process.exit();
});
console.log(`Open ${origin}`);

/** The quickstart's app, run as its reader would run it. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { open, PATIENCE } from "./browser.mjs";
import { account, decodes } from "./site.mjs";

const SERVER = fileURLToPath(new URL("../../examples/private-stream/server.mjs", import.meta.url));

export async function example({ browser, base, said, step, shot }) {
  const api = await account(base);
  const scopes = ["streams:write", "tokens:write", "webhooks:write"];
  const { key } = await api("POST", "auth/api-keys", { name: "Quickstart", scopes });
  const env = { KEYSTONE_URL: base, KEYSTONE_API_KEY: key, PORT: "0", TOKEN_SECONDS: "4" };
  const app = spawn(process.execPath, [SERVER], { env });
  let output = "";
  app.stdout.on("data", (bytes) => {
    output += bytes;
  });
  let errors = "";
  app.stderr.on("data", (bytes) => {
    errors += bytes;
    said.push(String(bytes));
  });
  const printed = async (pattern) => {
    const signal = AbortSignal.timeout(PATIENCE);
    while (!pattern.test(output)) await once(app.stdout, "data", { signal });
    return pattern.exec(output)[1];
  };
  try {
    step("publish and play on the app's origin");
    const origin = await printed(/^Open (\S+)\n/m);
    const page = await open(browser, said, { permissions: ["camera", "microphone"] });
    const playToken = async () => (await page.waitForResponse(`${origin}/token/play`)).text();
    const [first] = await Promise.all([playToken(), page.goto(origin)]);
    await page.getByRole("button", { name: "Go live" }).click();
    const player = page.locator("keystone-player");
    await decodes(player);
    const id = await player.getAttribute("stream");

    step("a new session opens after the first token has expired");
    await playToken();
    await playToken();
    assert.equal((await fetch(`${base}/api/v1/streams/${id}?token=${first}`)).ok, false);
    await player.evaluate((element) => {
      element.load();
      return element.play();
    });
    await decodes(player);
    await shot(page, "example");

    step("only signed webhooks are accepted");
    assert.equal(await printed(/^Webhook: stream\.live (\S+)\n/m), id);
    const headers = {
      "webhook-id": "1",
      "webhook-timestamp": String(Math.floor(Date.now() / 1000)),
      "webhook-signature": `v1,${Buffer.alloc(32).toString("base64")}`,
    };
    assert.equal((await fetch(`${origin}/webhook`, { method: "POST", headers, body: "{}" })).status, 401);

    step("Ctrl-C cleans up");
    app.kill("SIGINT");
    assert.deepEqual(await once(app, "close"), [0, null]);
    assert.equal(errors, "");
    assert.deepEqual((await api("GET", "webhooks")).items, []);
  } finally {
    app.kill("SIGKILL");
  }
}

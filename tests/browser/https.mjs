/** `keystone up --https`: the CA that it offers certifies its HTTPS, and the studio and the player need nothing else. */
import assert from "node:assert/strict";
import { createHash, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:tls";
import { createStream, goLive, open, plays, register } from "./browser.mjs";

export async function https({ launch, startCluster, said, step }) {
  const { base, report } = await startCluster("--https --control 1 --edge 1 --nodes 1".split(" "));
  step("the downloaded CA has the printed fingerprint, and certifies the server");
  const secure = new URL(/^HTTPS +(\S+)$/m.exec(report())[1]);
  const ca = await (await fetch(/^CA certificate: (\S+)$/m.exec(report())[1])).text();
  assert.ok(!ca.includes("PRIVATE KEY"));
  assert.ok(report().includes(`SHA-256: ${new X509Certificate(ca).fingerprint256}`));
  const socket = connect({ host: secure.hostname, port: Number(secure.port), ca });
  await once(socket, "secureConnect");
  const key = socket.getPeerX509Certificate().publicKey.export({ type: "spki", format: "der" });
  socket.destroy();

  step("publish and watch without a request by HTTP");
  // Trusts the verified key only, and changes no trust store.
  const browser = await launch([
    `--ignore-certificate-errors-spki-list=${createHash("sha256").update(key).digest("base64")}`,
  ]);
  const studio = await open(browser, said, { permissions: ["camera", "microphone"] });
  const viewer = await open(browser, said);
  const urls = [];
  for (const page of [studio, viewer])
    page.on("response", (response) => urls.push(response.url(), response.headers().location ?? ""));
  await register(studio, secure.origin);
  const id = await createStream(studio, "From the garden");
  await goLive(studio);
  await viewer.goto(`${secure.origin}/watch/${id}`);
  await plays(viewer);
  assert.ok(urls.some((url) => url.startsWith(`${secure.origin}/rtc/v1/sessions/`)));
  assert.deepEqual(
    urls.filter((url) => url.startsWith("http:")),
    [],
  );

  step("clients that use HTTP get HTTP URLs");
  const { whep } = await (await fetch(`${base}/api/v1/streams/${id}/playback`)).json();
  assert.equal(whep, `${base}/rtc/v1/whep/${id}`);
}

/** A viewer limit, an expected audience and the usage charts. Needs ffmpeg and psql. */
import assert from "node:assert/strict";
import { open, signIn } from "./browser.mjs";
import { pattern } from "./pattern.mjs";
import { look } from "./pictures.mjs";
import { prepare, shows } from "./player.mjs";
import { playBy } from "./scenarios.mjs";
import { sql } from "./sql.mjs";

/** @param {import("./fixtures.mjs").Run} run */
export async function limits(run) {
  const { admin, base, browser, data, folder, said, step } = run;
  step("a manager sets a limit and an expected audience");
  const { id, owner, publish } = await prepare(run);
  await owner.goto(`${base}/streams/${id}/settings`);
  await owner.getByLabel("Viewer limit").fill("1");
  await owner.getByLabel("Expected audience").fill("5000");
  await owner.getByRole("button", { name: "Save", exact: true }).click();
  await owner.getByRole("status").getByText(/^Saved/).waitFor();
  await owner.goto(`${base}/streams/${id}`);
  await owner.getByText("5,000 exceeds the viewer limit of 1.").waitFor();
  const wrong = await look(owner, folder, "limits-capacity");
  await owner.goto("about:blank");

  const encoder = publish(pattern(180, "-g 25"));
  wrong.push(...(await shareOneSeat(run, `${base}/watch/${id}`)));
  encoder.kill();

  step("the owner and an administrator see the usage");
  await owner.goto(`${base}/account`);
  await owner.getByText("Time watched").waitFor();
  sql(
    data,
    `INSERT INTO usage_ledger SELECT date_trunc('month', now())::date - n, owner_id, id, kind, 'eu', (n % 7 + 1) * 4e6, (n % 5 + 1) * 3e9
     FROM streams, generate_series(1, 28) n, unnest('{hls,webrtc,replay,live,stored}'::text[]) kind WHERE id = '${id}'`,
  );
  const operator = await open(browser, said);
  await signIn(operator, base, admin.email, admin.password);
  await operator.waitForURL((url) => url.pathname !== "/signin");
  await operator.goto(`${base}/admin/usage`);
  await operator.getByLabel("Month").selectOption("1");
  await operator.getByText("Replays 252").waitFor();
  wrong.push(...(await look(operator, folder, "limits-usage")));
  assert.deepEqual(wrong, []);
}

/** @type {(run: import("./fixtures.mjs").Run, url: string) => Promise<string[]>} Returns what is wrong with the page of a full stream. */
async function shareOneSeat({ browser, folder, said, step }, url) {
  step("the second viewer is told that the stream is full");
  const first = await open(browser, said);
  await first.goto(url);
  await shows(first, "webrtc");
  const second = await open(browser, said);
  await second.goto(url);
  await second.getByText("This stream is full").waitFor();
  const wrong = await look(second, folder, "limits-full");

  step("a reload and a change of transport keep the seat");
  await first.reload();
  await shows(first, "webrtc");
  await playBy(first, "Smooth");
  await shows(first, "hls");
  assert.ok(await second.getByText("This stream is full").isVisible());

  step("the waiting page plays when the seat is free");
  await first.close();
  await shows(second, "webrtc");
  await second.close();
  return wrong;
}

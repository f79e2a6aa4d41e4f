/** An expired recording and a pause of expiry. Needs psql. */
import assert from "node:assert/strict";
import { createStream, open, register, signIn } from "./browser.mjs";
import { violations } from "./pictures.mjs";
import { sql } from "./sql.mjs";

const TITLE = "Three years ago";
/** Retention is checked periodically. */
const EXPIRY_TIMEOUT_MS = 90_000;

const button = (scope, name) => scope.getByRole("button", { name, exact: true });

/** Adds a recording that is beyond a limit of 900 days. */
function listOldRecording(data, id) {
  sql(
    data,
    `INSERT INTO recordings (id, stream_id, title, started_at, stopped_at, finished_at, duration_ms, bytes)
     SELECT gen_random_uuid(), '${id}', '${TITLE}', ended - interval '1 hour', ended, ended, 3600000, 900000000
     FROM (SELECT now() - interval '3 years' AS ended) AS old`,
  );
}

export async function expiry({ admin, base, browser, data, said, shot, step }) {
  step("an expired recording is listed with the time of its erasure");
  const owner = await open(browser, said);
  await register(owner, base);
  const id = await createStream(owner, "Evening show", "Public", true);
  listOldRecording(data, id);
  await owner.goto(`${base}/streams/${id}/recordings`);
  await button(owner, "Change retention").click();
  await owner.getByLabel("Days to keep").fill("900");
  await shot(owner, "expiry-limits");
  await button(owner, "Save").click();
  await owner.getByText(/^Will be erased on/).waitFor({ timeout: EXPIRY_TIMEOUT_MS });
  await owner.getByText("can be restored for 3 days").waitFor();
  await shot(owner, "expired");
  assert.deepEqual(await violations(owner), []);

  step("an administrator resumes expiry");
  sql(data, "UPDATE recording_expiry SET reason = 'restored', since = now()");
  await owner.reload();
  await owner.getByText("An administrator can resume it").waitFor();
  await shot(owner, "expiry-paused");
  const operator = await open(browser, said);
  await signIn(operator, base, admin.email, admin.password);
  await operator.getByRole("link", { name: "Admin", exact: true }).click();
  await button(operator, "Resume expiry").waitFor();
  await shot(operator, "expiry-paused-admin");
  await button(operator, "Resume expiry").click();
  await button(operator.getByRole("dialog"), "Resume expiry").click();
  await operator.getByText("Expiry is paused").waitFor({ state: "detached" });
  await operator.goto(`${base}/admin/audit`);
  await operator.getByText("resumed the expiry of recordings").waitFor();
  await operator.getByText("A recording of “Evening show” expired").waitFor();
  await operator.close();

  step("the owner restores it");
  await button(owner, `Restore ${TITLE}`).click();
  await owner.getByRole("heading", { name: "Expired recordings" }).waitFor({ state: "detached" });
  await owner.locator("li", { hasText: TITLE }).getByRole("checkbox", { name: "Keep", checked: true }).waitFor();
}

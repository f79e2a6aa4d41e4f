/** Two managers have a stream's settings open at once. */
import assert from "node:assert/strict";
import { createStream, open, register } from "./browser.mjs";
import { look } from "./pictures.mjs";

/** @param {import("playwright-core").Page} page */
async function save(page) {
  const [response] = await Promise.all([
    page.waitForResponse((each) => each.request().method() === "PATCH"),
    page.getByRole("button", { name: "Save", exact: true }).click(),
  ]);
  await page.getByText(response.ok() ? "Saved." : "Nothing was saved").waitFor();
  return { status: response.status(), stream: await response.json() };
}

/** @param {import("./fixtures.mjs").Run} run */
export async function managers({ base, browser, folder, said, step }) {
  step("the owner sets an audience, and adds a manager");
  const olga = await open(browser, said);
  const max = await open(browser, said);
  await register(olga, base);
  const email = await register(max, base);
  const settings = `${base}/streams/${await createStream(olga, "Town hall")}/settings`;
  await olga.goto(settings);
  await olga.locator("#managers input").fill(email);
  await olga.locator("#managers input").press("Enter");
  await olga.locator("#managers").getByText(email).first().waitFor();
  await olga.getByRole("radio", { name: /^Signed-in only/ }).check();
  await olga.getByLabel("Selected groups and people").check();
  /** @param {import("playwright-core").Page} page */
  const people = (page) => page.getByRole("textbox", { name: /^People/ });
  await people(olga).fill("ann@example.com\nbob@example.com\ncy@example.com");
  await save(olga);

  step("a new title does not bring back a person whom the other has removed");
  await olga.getByLabel("Title").fill("Results");
  await max.goto(settings);
  await people(max).fill("ann@example.com\nbob@example.com");
  await save(max);
  const renamed = await save(olga);
  assert.equal(renamed.stream.title, "Results");
  assert.deepEqual(renamed.stream.audience.users, ["ann@example.com", "bob@example.com"]);

  step("an outdated list of people is refused, also after a reload");
  await people(olga).fill("ann@example.com\nbob@example.com\ndee@example.com");
  await olga.getByLabel("Summary").fill("The first quarter");
  await people(max).fill("ann@example.com");
  await save(max);
  await olga.reload();
  await olga.getByText("Unsaved changes").waitFor();
  await olga.waitForFunction(() => document.querySelector("[name=summary]")?.value === "The first quarter");
  assert.equal((await save(olga)).status, 409);
  assert.equal(await people(olga).inputValue(), "ann@example.com");
  await olga.screenshot({ path: `${folder}/managers-conflict.png` });
  assert.deepEqual(await look(olga, folder, "managers-conflict"), []);

  step("the other edits are kept, and can be saved");
  await people(olga).fill("ann@example.com\ndee@example.com");
  const { stream } = await save(olga);
  assert.equal(stream.summary, "The first quarter");
  assert.deepEqual(stream.audience.users, ["ann@example.com", "dee@example.com"]);
}

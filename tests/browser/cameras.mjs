/** Adds a camera, imports 29 more, and looks at their pages, the list and the wall. Two fail, and a third are HEVC. Needs ffmpeg and `keystone-trials`. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { dirname, join } from "node:path";
import { createStream, open, signIn } from "./browser.mjs";
import { PROGRAM } from "./cluster.mjs";
import { assertInView } from "./layout.mjs";
import { decodes } from "./site.mjs";
import { inspect } from "./source.mjs";

const PLACES = ["Warehouse", "Car park", "Büro"];

const follow = (page, name) => page.getByRole("link", { name, exact: true }).first().click();

/** It has a cluster of its own, because its cameras would stay in the lists of other scenarios. */
export async function cameras(run) {
  const cluster = await run.startCluster([], { SOURCE_NETWORKS: "127.0.0.1/32" });
  const children = [];
  const camera = async (...flags) => {
    const child = spawn(join(dirname(PROGRAM), "keystone-trials"), ["camera", ...flags], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    children.push(child);
    const [line] = await Promise.race([once(child.stdout, "data"), once(child, "exit")]);
    return new URL(String(line).trim());
  };
  try {
    const [h264, hevc, unplugged] = await Promise.all([camera(), camera("--hevc"), camera()]);
    children[2].kill();
    const page = await open(run.browser, run.said, { viewport: { width: 1280, height: 800 } });
    await signIn(page, cluster.base, cluster.admin.email, cluster.admin.password);
    await page.getByRole("link", { name: "My streams" }).click();
    await add(run, page, h264);
    await cameraPage(run, page);
    const urls = Array.from({ length: 29 }, (_, index) => new URL(`/${index}`, index % 3 === 0 ? hevc : h264));
    urls[1] = unplugged;
    urls[5].password = "wrong";
    await importList(run, page, urls);
    await list(run, page);
    await failing(run, page);
    await wall(run, page, cluster);
    await bookmark(run, page, cluster);
  } finally {
    for (const child of children) child.kill();
  }
}

async function add(run, page, url) {
  run.step("a new stream offers a camera");
  await createStream(page, "Studio");
  await page.getByRole("button", { name: /^Add camera/ }).waitFor();
  await inspect(run, page, "camera-choice");
  await follow(page, "Cameras");
  await page.getByText("No cameras yet").waitFor();
  await follow(page, "List");

  run.step("a refused network gets the line that allows it");
  await page.getByRole("button", { name: "Add camera", exact: true }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel(/^Name/).fill("Front door");
  const failure = { step: "address", detail: "192.168.7.20 is in a private network; SOURCE_NETWORKS can allow it." };
  await page.route("**/sources:test", (route) => route.fulfill({ json: { failure } }), { times: 1 });
  await dialog.getByLabel(/^Address/).fill(`rtsp://${url.host}/refused`);
  await dialog.getByRole("button", { name: "Test connection" }).click();
  await dialog.getByText("SOURCE_NETWORKS=192.168.7.0/24").waitFor();
  await inspect(run, page, "camera-network");

  run.step("only the password is masked, and a wrong one is named");
  await dialog.getByLabel("Record continuously").check();
  await dialog.getByLabel("Days to keep").fill("30");
  await dialog.getByLabel(/^Address/).fill(`rtsp://${url.username}:wrong@${url.host}/door`);
  await dialog.getByRole("button", { name: "Test connection" }).click();
  await dialog.getByText("The login failed").waitFor();
  assert.equal(await dialog.getByLabel(/^Address/).inputValue(), `rtsp://${url.host}/door`);
  await inspect(run, page, "camera-failed");

  run.step("the test shows a picture before anything is saved");
  await dialog.locator("[type=password]").fill(decodeURIComponent(url.password));
  await dialog.getByRole("button", { name: "Test connection" }).click();
  await page.waitForFunction(
    () => new Set(document.querySelector("dialog canvas")?.getContext("2d").getImageData(0, 0, 160, 90).data).size > 50,
  );
  assert.equal(await page.locator(".camera-row").count(), 0);
  await assertInView(dialog.getByRole("button", { name: "Add camera" }));
  await inspect(run, page, "camera-works");
  await dialog.getByRole("button", { name: "Add camera" }).click();
  await page.locator(".camera-row", { hasText: "Front door" }).locator("img").waitFor();
}

async function cameraPage(run, page) {
  run.step("a camera's page has its picture, timeline, connection and retention");
  await page.locator(".camera-row").getByText("Recording", { exact: true }).click();
  await decodes(page.locator(".stage"));
  await page.getByText("Recordings are kept for 30 days.").waitFor();
  await page.getByTestId("source").getByText("Connected").waitFor();
  await page.locator(".ruler .recorded").first().waitFor();
  await assertInView(page.locator(".ruler"));
  assert.doesNotMatch(
    await page.locator("main").innerText(),
    /Studio|Rehears|OBS|encoder|Attendance|End broadcast|RTMP/,
  );
  assert.equal(await page.locator(".main-nav [aria-current]").textContent(), "Cameras");
  await inspect(run, page, "camera-page");
  await follow(page, "Settings");
  await page.getByRole("button", { name: "Delete this camera" }).waitFor();
  await inspect(run, page, "camera-settings");

  run.step("the timeline plays on that page");
  await follow(page, "Overview");
  await page.locator(".ruler .recorded").first().click({ position: { x: 1, y: 10 }, force: true });
  await page.locator('.stage[data-way="recording"][data-flowing="true"]').waitFor();
  await follow(page, "Cameras");
  await follow(page, "List");
}

async function failing(run, page) {
  run.step("a failing camera says why");
  await page.getByText("Car park 2", { exact: true }).click();
  await page.getByText("No picture from the camera").waitFor();
  await page.getByTestId("source").locator(".bad-text").waitFor();
  await inspect(run, page, "camera-down");

  run.step("the home page counts the cameras");
  await follow(page, "Live");
  await page.getByText("28 of 30 connected").waitFor();
  await inspect(run, page, "camera-home");
}

async function bookmark(run, page, { base }) {
  run.step("a bookmarked wall fills the window");
  await page.goto(`${base}/wall?q=büro`);
  await page.setViewportSize({ width: 1280, height: 800 });
  const last = page.locator(".tile").nth(8);
  await decodes(last, 2);
  await assertInView(last);
  const { y, height } = await last.boundingBox();
  assert.ok(y + height > 0.95 * page.viewportSize().height);
  await inspect(run, page, "wall-fit");
}

async function importList(run, page, urls) {
  const dialog = page.getByRole("dialog");
  const rows = urls.map((url, index) => `${PLACES[index % 3]} ${index + 1};${url}`);
  const choose = (lines) => {
    const buffer = Buffer.from(["\ufeffOur cameras;", ";", "NAME;Url", ...lines].join("\r\n"));
    return dialog.getByLabel("CSV file").setInputFiles({ name: "cameras.csv", mimeType: "text/csv", buffer });
  };
  run.step("bad rows are named");
  await page.getByRole("button", { name: "Import cameras" }).click();
  await choose([...rows, "Roof;127.0.0.1", rows[0]]);
  await dialog.getByText("Line 33", { exact: true }).waitFor();
  await dialog.getByText("the same as in line 4").waitFor();
  await inspect(run, page, "import-invalid");

  run.step("importing twice adds nothing");
  await choose(rows);
  await dialog.getByText("Büro 3").waitFor();
  await dialog.getByText("29 cameras in the file, 29 new").waitFor();
  await dialog.getByLabel("Days to keep").fill("14");
  await inspect(run, page, "import-plan");
  await dialog.getByRole("button", { name: "Add 29 cameras" }).click();
  await dialog.waitFor({ state: "detached" });
  await page.getByRole("button", { name: "Import cameras" }).click();
  await choose(rows);
  await dialog.getByText("All of these cameras have already been added.").waitFor();
  await dialog.getByRole("button", { name: "Cancel" }).click();
}

async function list(run, page) {
  run.step("the list shows failures, and can be searched");
  const titles = page.locator(".camera-row .title");
  await page.locator(".camera-row .tag.good", { hasText: "Connected" }).nth(27).waitFor();
  await page.getByLabel("Only failing (2)").check();
  assert.deepEqual((await titles.allTextContents()).sort(), ["Büro 6", "Car park 2"]);
  await page.getByLabel("Only failing (2)").uncheck();
  await page.getByRole("searchbox").fill("BÜRO");
  await page.locator(".camera-row img").nth(1).waitFor();
  assert.equal(await titles.count(), 9);

  run.step("retention is set for the cameras that were found");
  await page.getByText("Keeps 14 days").first().waitFor();
  await page.getByLabel("Select all").check();
  await inspect(run, page, "camera-list");
  await page.getByRole("button", { name: "Change retention" }).click();
  await page.getByLabel("Days to keep").fill("7");
  await inspect(run, page, "camera-retention");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await titles.last().scrollIntoViewIfNeeded();
  await page.locator(".camera-row").last().getByText("Keeps 7 days").waitFor();
  await page.getByRole("searchbox").fill("");
}

async function wall(run, page, { base, admin }) {
  run.step("the wall plays H.264, and shows stills of HEVC without a transcoder");
  await page.setViewportSize({ width: 1600, height: 1150 });
  await follow(page, "Cameras");
  await page.locator('.tile video[data-flowing="true"]').nth(17).waitFor();
  await page.locator('.tile[data-mode="still"] img').nth(9).waitFor();
  for (const tile of await page.locator(".tile:has(video)").all()) await decodes(tile, 2);
  assert.deepEqual([await page.locator(".tile").count(), await page.locator(".tile.failing").count()], [30, 2]);
  const headers = { Authorization: `Bearer ${admin.token}` };
  const edges = await (await fetch(`${base}/api/v1/edges`, { headers })).json();
  assert.deepEqual(
    edges.items.flatMap((edge) => edge.transcoding_jobs ?? []),
    [],
  );
  await run.shot(page, "wall");

  run.step("only visible tiles play");
  await page.setViewportSize({ width: 390, height: 844 });
  const door = page.locator(".tile", { hasText: "Front door" });
  await door.locator("video").waitFor({ state: "detached" });
  await inspect(run, page, "wall");
  await door.scrollIntoViewIfNeeded();
  await decodes(door);

  run.step("a tile whose handshake timed out tries again while others play");
  const id = (await door.locator("a").getAttribute("href")).split("/").pop();
  await page.locator(".tile").first().scrollIntoViewIfNeeded();
  await door.locator("video").waitFor({ state: "detached" });
  const withoutCandidates = async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, body: (await response.text()).replace(/^a=candidate:.*\r\n/gm, "") });
  };
  await page.route(`**/whep/${id}*`, withoutCandidates, { times: 1 });
  await door.scrollIntoViewIfNeeded();
  await door.and(page.locator('[data-mode="still"]')).waitFor();
  await door.locator('video[data-flowing="true"]').waitFor();
  await decodes(door);
}

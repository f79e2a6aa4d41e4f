/** The studio from preview through rehearsal to live: one badge, one "Go live", and everything within the window. */
import assert from "node:assert/strict";
import { cameraOn, createStream, listedAsLive, open, plays, register, stopBroadcast } from "./browser.mjs";
import { look, SIZES } from "./pictures.mjs";

const click = (scope, name) => scope.getByRole("button", { name, exact: true }).click();

export async function rehearsal({ browser, base, said, step, folder }) {
  const studio = await open(browser, said, { permissions: ["camera", "microphone"] });
  const wrong = [];
  const see = async (name) => wrong.push(...(await look(studio, folder, `studio-${name}`)));
  await register(studio, base);
  const id = await createStream(studio, "Town hall");
  await click(studio, "Rehearse first");
  const isPublic = async () => Boolean((await (await fetch(`${base}/api/v1/streams/${id}`)).json()).live);

  step("preview");
  await cameraOn(studio);
  await click(studio, "Screen and camera");
  await studio.getByRole("button", { name: "Stop sharing" }).waitFor();
  await assertState(studio, "Preview");
  await see("preview");

  step("rehearse");
  await click(studio, "Start rehearsing");
  await listedAsLive(studio).waitFor();
  await assertState(studio, "Rehearsal");
  await see("rehearsal");
  assert.equal(await isPublic(), false);

  step("other pages say so too, and their Stop asks");
  await studio.getByRole("link", { name: "History" }).click();
  await studio.getByText("You're rehearsing from this window").waitFor();
  await studio.locator(".broadcast .tag", { hasText: "Rehearsal" }).waitFor();
  assert.equal(await studio.locator(".broadcast .tag").count(), 1);
  await click(studio, "Stop");
  await see("stop");
  await click(studio, "Cancel");
  await studio.getByRole("link", { name: "Go back" }).click();

  step("go live from the rehearsal");
  await openToAudience(studio);
  await see("live");
  const viewer = await open(browser, said);
  await viewer.goto(`${base}/watch/${id}`);
  await plays(viewer);
  await stopBroadcast(studio);
  await viewer.getByText("The stream has ended").waitFor();
  await assertState(studio, "Preview");

  step("the same button goes live from the preview");
  await studio.getByRole("link", { name: "Overview" }).click();
  await click(studio, "Rehearse first");
  await cameraOn(studio);
  await studio.getByText("Closed to the audience").waitFor();
  await openToAudience(studio);
  await plays(viewer);

  step("a policy that blocks the worker is reported, and the camera continues");
  await studio.evaluate(() => {
    const policy = { httpEquiv: "Content-Security-Policy", content: "worker-src 'none'" };
    document.head.append(Object.assign(document.createElement("meta"), policy));
  });
  await click(studio, "Screen");
  await studio.getByText("Sharing has stopped").waitFor();
  await plays(viewer);
  assert.deepEqual(wrong, []);
}

async function openToAudience(studio) {
  await click(studio, "Go live");
  await click(studio.getByRole("dialog"), "Go live");
  await assertState(studio, "Live");
}

async function assertState(studio, badge) {
  await studio.locator(".stage .lamp").getByText(badge, { exact: true }).waitFor();
  for (const [size, viewport] of SIZES) {
    await studio.setViewportSize(viewport);
    await studio.locator(size === "1280" ? ".golive:not(.full)" : ".golive.full").waitFor();
    assert.deepEqual(await studio.locator(".lamp:visible").allTextContents(), [badge]);
    assert.equal(await studio.getByRole("button", { name: "Go live" }).count(), badge === "Live" ? 0 : 1);
    const outside = await studio.locator(".desk :is(.stage, .lamp, button, meter)").evaluateAll(outsideWindow);
    assert.deepEqual(outside, [], `${badge} at ${size}: ${outside}`);
  }
}

/** Runs in the page. */
function outsideWindow(elements) {
  scrollTo(0, 0);
  const isOutside = ({ left, right, bottom }) => left < 0 || right > innerWidth || bottom > innerHeight;
  return elements.filter((element) => isOutside(element.getBoundingClientRect())).map((element) => element.textContent);
}

/** A private stream is recorded: its guests watch it from the start, its owner downloads and deletes it. */
import { createStream, goLive, open, plays, pressControl, register } from "./browser.mjs";

export async function recording({ browser, base, said, step, shot }) {
  const publisher = await open(browser, said, { permissions: ["camera", "microphone"] });
  step("go live with a stream that is recorded");
  await register(publisher, base);
  const id = await createStream(publisher, "Family", "Private", true);
  await goLive(publisher);
  const owner = await publisher.context().newPage();
  await owner.goto(`${base}/streams/${id}`);
  await owner.getByRole("button", { name: "Create share link" }).click();
  const link = await owner.locator("code.secret").first().textContent();

  step("watch it from the start by a share link");
  const guest = await open(browser, said);
  await guest.goto(link);
  await guest.getByText("Watch from the start").click();
  await plays(guest);
  const at = await guest.locator("video").evaluate((video) => video.currentTime);
  const length = await guest.locator("video").evaluate((video) => video.duration);
  if (!(at < length)) throw new Error(`at ${at} s of ${length}: not from the start`);
  await shot(guest, "recording");

  step("go back to live, and rewind");
  await pressControl(guest, "Back to live");
  await guest.locator('.stage[data-way="webrtc"][data-flowing="true"]').waitFor();
  await plays(guest);
  await pressControl(guest, "Rewind");
  await guest.locator('.stage[data-way="recording"][data-flowing="true"]').waitFor();
  await plays(guest);
  const file = await guest.request.get(await guest.getByRole("link", { name: "Download" }).getAttribute("href"));
  if (file.headers()["content-type"] !== "video/mp4" || (await file.body()).length < 10_000)
    throw new Error(`the download is ${file.status()}`);

  step("a stranger with the address alone is refused");
  const stranger = await open(browser, []);
  await stranger.goto(guest.url().replace(/\?.*/, ""));
  await stranger
    .getByText("This recording doesn't exist")
    .or(stranger.getByText("This stream doesn't exist"))
    .waitFor();

  step("rename, stop and delete it");
  await owner.getByRole("link", { name: "Recordings" }).click();
  await owner.getByRole("button", { name: "Rename" }).click();
  await owner.getByLabel("Title").fill("First steps");
  await owner.getByRole("button", { name: "Save" }).click();
  await owner.getByRole("link", { name: "First steps", exact: true }).waitFor();
  await shot(owner, "recordings");
  await owner.getByRole("button", { name: "Stop recording" }).click();
  await owner.getByRole("button", { name: "Record now" }).waitFor();
  await owner.getByRole("button", { name: "Delete First steps" }).click();
  await owner.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await owner.getByText("No recordings yet").waitFor();
  await Promise.all([publisher, guest, stranger].map((page) => page.context().close()));
}

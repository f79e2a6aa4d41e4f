/** A camera that another window took the stream from stays off until somebody clicks. */
import { cameraOn, createStream, goLive, listedAsLive, open, register, signIn, startBroadcast, stopBroadcast } from "./browser.mjs";

const CAMERA = { permissions: ["camera", "microphone"] };
/** Longer than all tries to reconnect, in the page's own time. */
const LATER = "10:00";

/** Live in one window, taken over in another and stopped there: the first stays off, its devices too, until it is told to go live again. */
export async function takeover({ browser, base, said, step, shot }) {
  const first = await open(browser, said, CAMERA);
  await first.clock.install();
  await first.addInitScript(keepsTracks);
  const offers = [];
  first.on("request", (asked) => asked.method() === "POST" && asked.url().includes("/rtc/") && offers.push(asked));
  const email = await register(first, base);
  const id = await createStream(first, "Two windows");
  await goLive(first);

  step("take over in another window");
  const second = await open(browser, said, CAMERA);
  await signIn(second, base, email);
  await second.getByRole("heading", { name: "My streams" }).waitFor();
  await second.goto(`${base}/streams/${id}`);
  await cameraOn(second, true);
  await second.getByRole("button", { name: "Go live" }).click();
  await second.getByRole("button", { name: "Go live here" }).click();
  await second.locator('[data-phase="live"]').waitFor();
  // On a busy machine it may have lost its connection before, and come back.
  offers.length = 0;
  step("the first window notices");
  await first.locator('[data-phase="live"]').waitFor({ state: "detached" });
  step("stop in the other window");
  await stopBroadcast(second);
  await second.locator('[data-phase="idle"]').waitFor();
  step("the first window says so, and its camera is off");
  await first.getByText("You are now live from another window or device").waitFor();
  await first.locator('[data-phase="off"]').waitFor();
  if (await first.evaluate(() => window.tracks.some(({ readyState }) => readyState === "live")))
    throw new Error("a camera or microphone is still on");
  await shot(first, "golive-taken-over");

  step("nothing begins by itself later");
  await first.clock.fastForward(LATER);
  await listedAsLive(second).waitFor({ state: "detached" });
  await startBroadcast(second);
  await stopBroadcast(second);
  await second.locator('[data-phase="idle"]').waitFor();
  await second.getByRole("link", { name: "History" }).click();
  // Newest first: the two of the other window, and before them the one that it took over.
  await second.locator(".broadcast").nth(2).getByText("Replaced by another device").waitFor();
  if (offers.length > 0) throw new Error(`the first window tried ${offers.length} times to publish again`);

  step("one click goes live again");
  await first.getByRole("button", { name: "Go live again" }).click();
  await first.locator('[data-phase="live"]').waitFor();
  await Promise.all([first, second].map((page) => page.context().close()));
}

/** Runs in the page: keeps what its camera and microphone gave. */
function keepsTracks() {
  window.tracks = [];
  const { mediaDevices } = navigator;
  const get = mediaDevices.getUserMedia;
  mediaDevices.getUserMedia = async (constraints) => {
    const media = await get.call(mediaDevices, constraints);
    window.tracks.push(...media.getTracks());
    return media;
  };
}

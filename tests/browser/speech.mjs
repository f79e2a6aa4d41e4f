/** Speech into the studio of a private stream becomes captions, by `examples/captions`. Needs ffmpeg with libflite, and downloads a model. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { goLive, open, plays, signIn, stopBroadcast } from "./browser.mjs";
import { until } from "./element.mjs";
import { shows } from "./player.mjs";
import { account } from "./site.mjs";

const WORKER = fileURLToPath(new URL("../../examples/captions/run.sh", import.meta.url));
const SENTENCE = "The new office will open in the summer";
const WORDS = /office will open in the summer/i;

/** Resolves once the worker has loaded its model and waits for the stream. */
export function startWorker(args, credentials) {
  const worker = spawn(WORKER, args, { env: { ...process.env, ...credentials }, stdio: ["ignore", "ignore", "pipe"] });
  let log = "";
  return new Promise((resolve, reject) => {
    worker.on("close", () => reject(new Error(`the worker has ended: ${log}`)));
    worker.stderr.on("data", (bytes) => {
      log += bytes;
      if (log.includes("waiting for the stream")) resolve({ worker, log: () => log });
    });
  });
}

export async function speech({ browser, launch, base, said, step, shot, folder }) {
  const api = await account(base);
  const { stream, stream_key: key } = await api("POST", "streams", {
    title: "Town hall",
    visibility: "private",
    record: true,
  });
  const token = async (preview) =>
    (await api("POST", `streams/${stream.id}/tokens`, { action: "play", preview })).token;
  const credentials = { KEYSTONE_STREAM_KEY: key, KEYSTONE_PLAY_TOKEN: await token(true) };
  // Chromium plays the file in a loop.
  const wav = `${folder}/speech.wav`;
  execFileSync("ffmpeg", [
    "-v",
    "error",
    "-y",
    "-f",
    "lavfi",
    "-i",
    `flite=text=${SENTENCE}:voice=rms,apad=pad_dur=2`,
    wav,
  ]);
  step("start the worker");
  const { worker, log } = await startWorker([base, stream.id, "--model", "openai/whisper-tiny"], credentials);
  const speaker = await launch([`--use-file-for-fake-audio-capture=${wav}`]);
  try {
    step("speak into the studio");
    const studio = await open(speaker, said, { permissions: ["camera", "microphone"] });
    await signIn(studio, base, api.email);
    await studio.getByRole("heading", { name: "My streams" }).waitFor();
    await studio.goto(`${base}/streams/${stream.id}`);
    await goLive(studio);

    step("read the words on the watch page");
    const page = await open(browser, said);
    await page.goto(`${base}/watch/${stream.id}#token=${await token(false)}`);
    await page.locator("button.captions").waitFor({ state: "attached" });
    await page.keyboard.press("c");
    await shows(page, "webrtc", (_, caption) => WORDS.test(caption));
    await shot(page, "speech");
    const path = `streams/${stream.id}/recordings`;
    const recording = async () => (await api("GET", path)).items[0];
    await plays(page, 60);
    await stopBroadcast(studio);

    step("and in the replay");
    const { id } = await until("the recording", recording, ({ state }) => state === "ready");
    await page.goto(`${base}/watch/${stream.id}/${id}#token=${await token(false)}`);
    await page.getByRole("region", { name: "Transcript" }).getByText(WORDS).first().click();
    await shows(page, "recording", (_, caption) => WORDS.test(caption));
    assert.equal(worker.exitCode, null);
    for (const secret of Object.values(credentials)) assert.ok(!log().includes(secret));
  } finally {
    said.push(log());
    worker.kill();
  }
}

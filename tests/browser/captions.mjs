/** Posted captions in two languages: live, rewound, and in a trimmed replay with its transcript and a manager's corrections. Needs ffmpeg. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { open, pressControl } from "./browser.mjs";
import { onScreen, pattern } from "./pattern.mjs";
import { violations } from "./pictures.mjs";
import { prepare, shows } from "./player.mjs";

const LINES = [
  { en: "Is the microphone on?", de: "Ist das Mikrofon an?" },
  { en: "Welcome to <b>Q&amp;A</b> --> all of you", de: "Willkommen zur Fragerunde" },
  { en: "The new offers will open in the summer, with a café on the roof.", de: "Das neue Büro öffnet im Sommer." },
];
const PHONE = { width: 390, height: 800 };

const reads = (page, way, text) => shows(page, way, (_, caption) => caption === text);

export async function captions(run) {
  const { browser, base, said, step, shot } = run;
  const { id, url, owner, publish, end } = await prepare(run);
  const encoder = publish(pattern(150, "-g 25"));
  const page = await open(browser, said);
  const say = async (line) => {
    for (const [language, data] of Object.entries(line)) {
      const response = await fetch(`${base}/rtc/v1/cues/${id}`, {
        method: "POST",
        headers: { Authorization: `Bearer ${/sk_[\w-]+/.exec(url)[0]}`, "Content-Type": "application/json" },
        body: JSON.stringify({ kind: "caption", data, language, duration_ms: 5_000 }),
      });
      assert.ok(response.ok, await response.text());
    }
  };
  step("by WebRTC, in the browser's language, until the caption ends");
  await page.goto(`${base}/watch/${id}`);
  await shows(page, "webrtc", (seconds) => seconds > 4);
  await pressControl(page, "Captions");
  await say(LINES[0]);
  await reads(page, "webrtc", LINES[0].en);
  const trim = Math.ceil(await reads(page, "webrtc", "")) + 2;
  await shows(page, "webrtc", (seconds) => seconds > trim + 2);
  await pressControl(page, "Settings");
  await say(LINES[1]);
  await reads(page, "webrtc", LINES[1].en);

  step("another language, and HLS");
  await page.getByRole("combobox", { name: "Captions" }).selectOption({ label: "Deutsch" });
  await reads(page, "webrtc", LINES[1].de);
  await shot(page, "captions-live");
  await page.locator('input[value="hls"]').check();
  await shows(page, "hls");
  await say(LINES[2]);
  const spokenAt = await reads(page, "hls", LINES[2].de);
  await page.setViewportSize(PHONE);
  await shot(page, "captions-live-phone");
  await reads(page, "hls", "");

  step("rewound");
  await page.keyboard.press("j");
  const rewoundAt = await reads(page, "recording", LINES[2].de);
  assert.ok(Math.abs(rewoundAt - spokenAt) < 1.5, `live at ${spokenAt} s, rewound at ${rewoundAt} s`);
  await page.context().close();
  await end();
  encoder.kill();

  await owner.goto(`${base}/streams/${id}/recordings`);
  await owner.locator(`a[href^="/watch/${id}/"]`).first().click();
  await correct(run, owner, trim);
  await replay(run, owner, spokenAt);
}

async function correct({ step, shot }, owner, trim) {
  step("the manager downloads, corrects and uploads");
  const files = owner.getByRole("region", { name: "Caption files" });
  const download = owner.waitForEvent("download");
  await files.getByRole("group", { name: "English" }).getByRole("button", { name: "Download" }).click();
  const vtt = await readFile(await (await download).path(), "utf8");
  const upload = (name, text) =>
    files.locator("input[type=file]").setInputFiles({ name, mimeType: "text/plain", buffer: Buffer.from(text) });
  await files.getByLabel("Language code").fill("en");
  await upload("en.vtt", vtt.replace("offers", "office"));
  await files.getByText("Saved 3 captions.").waitFor();
  await owner.getByRole("button", { name: "The new office" }).click();
  await owner.keyboard.press("c");
  await reads(owner, "recording", LINES[2].en.replace("offers", "office"));
  await owner.keyboard.press("k");

  step("a bad file names its line");
  await upload("en.srt", "1\r\n00:00:01,000 --> soon\r\nHello\r\n");
  await files
    .getByRole("alert")
    .getByText(/line 2/i)
    .waitFor();
  await owner.getByRole("textbox", { name: /^Start/ }).fill(`0:${trim}`);
  await owner.getByRole("button", { name: /^Publish/ }).click();
  await owner.getByRole("button", { name: /^Withdraw/ }).waitFor();
  assert.deepEqual(await violations(owner), []);
  await shot(owner, "captions-manager");
  await owner.setViewportSize(PHONE);
  await shot(owner, "captions-manager-phone");
}

async function replay({ browser, said, step, shot }, owner, spokenAt) {
  step("a viewer searches the trimmed replay");
  const page = await open(browser, said);
  await page.goto(owner.url());
  const transcript = page.getByRole("region", { name: "Transcript" });
  const corrected = LINES[2].en.replace("offers", "office");
  await transcript.getByText(corrected).waitFor();
  assert.deepEqual(await transcript.locator("li span").allTextContents(), [LINES[1].en, corrected]);
  await pressControl(page, "Captions");
  await shows(page, "recording", (seconds) => seconds > spokenAt + 5);
  await transcript.getByRole("searchbox").fill("CAFE");
  await transcript.getByText("1 match").waitFor();
  await transcript.getByRole("listitem").click();
  await shows(page, "recording", (seconds) => seconds < spokenAt + 5);
  const { seconds } = await onScreen(page);
  assert.ok(Math.abs(seconds - spokenAt) < 1.5, `spoken at ${spokenAt} s, found at ${seconds} s`);
  await reads(page, "recording", corrected);
  await shot(page, "transcript");
  await transcript.getByRole("searchbox").clear();
  await transcript.getByRole("combobox").selectOption("de");
  await transcript.getByText(LINES[2].de).waitFor();

  step("removing the upload restores the live captions");
  await owner.getByRole("button", { name: "Remove upload" }).click();
  await owner.getByRole("dialog").getByRole("button", { name: "Remove upload" }).click();
  await owner.getByRole("button", { name: "The new offers" }).waitFor();
}

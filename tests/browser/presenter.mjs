/** A presenter shares a screen that has sound. The microphone and the screen each play a tone, and the published track is searched for both. */
import { createStream, goLive, open, register } from "./browser.mjs";

const TONES = { microphone: 500, screen: 3000 };

export async function presenter({ browser, base, said, step, shot }) {
  const page = await open(browser, said, { permissions: ["camera", "microphone"] });
  await page.context().addInitScript(playTones, TONES);
  const click = (name) => page.getByRole("button", { name, exact: true }).click();
  await register(page, base);
  await createStream(page, "Town hall");
  await goLive(page);
  await sendsOnly(page, "microphone");

  step("the screen's sound joins the microphone");
  await click("Share a screen instead");
  await sendsOnly(page, "microphone", "screen");
  await shot(page, "golive-screen-sound");

  step("Mute silences only the microphone, also after another one is chosen");
  await click("Mute");
  await sendsOnly(page, "screen");
  const mixed = await page.evaluate(() => window.sentAudio().id);
  await page.getByLabel("Microphone").selectOption({ label: "Fake Audio Input 2" });
  await page.waitForFunction((before) => window.sentAudio().id !== before, mixed);
  await sendsOnly(page, "screen");
  await click("Unmute");
  await sendsOnly(page, "microphone", "screen");

  step("a broadcast that starts with the screen has both");
  await click("Stop");
  await click("Go live");
  await page.locator('[data-phase="live"]').waitFor();
  await sendsOnly(page, "microphone", "screen");

  step("the screen's sound ends with the screen");
  await click("Use the camera instead");
  await sendsOnly(page, "microphone");
  await page.context().close();
}

/** Waits until these sources, and no others, are audible in the published track. */
async function sendsOnly(page, ...sources) {
  await page.waitForFunction((wanted) => window.audible().join() === wanted, sources.join(), { polling: 100 });
}

/** Runs in the page. Chromium's fake microphone and screen beep alike, so their audio is replaced by tones. */
function playTones(tones) {
  const AUDIBLE_DB = -60;
  let context;
  const withTone = (media, frequency) => {
    context ??= new AudioContext();
    for (const track of media.getAudioTracks()) {
      const destination = context.createMediaStreamDestination();
      const oscillator = new OscillatorNode(context, { frequency });
      oscillator.connect(new GainNode(context, { gain: 0.2 })).connect(destination);
      oscillator.start();
      track.stop();
      media.removeTrack(track);
      media.addTrack(destination.stream.getAudioTracks()[0]);
    }
    return media;
  };
  const { mediaDevices } = navigator;
  const user = mediaDevices.getUserMedia.bind(mediaDevices);
  const display = mediaDevices.getDisplayMedia.bind(mediaDevices);
  mediaDevices.getUserMedia = async (constraints) => withTone(await user(constraints), tones.microphone);
  mediaDevices.getDisplayMedia = async (constraints) => withTone(await display(constraints), tones.screen);

  let connection;
  window.RTCPeerConnection = class extends RTCPeerConnection {
    constructor(...given) {
      super(...given);
      connection = this;
    }
  };
  window.sentAudio = () => connection.getSenders().find(({ track }) => track?.kind === "audio").track;

  const analysers = new Map();
  window.audible = () => {
    const track = window.sentAudio();
    if (!analysers.has(track)) {
      analysers.set(track, new AnalyserNode(context, { smoothingTimeConstant: 0 }));
      context.createMediaStreamSource(new MediaStream([track])).connect(analysers.get(track));
    }
    const analyser = analysers.get(track);
    const levels = new Float32Array(analyser.frequencyBinCount);
    analyser.getFloatFrequencyData(levels);
    const level = (frequency) => levels[Math.round((frequency * analyser.fftSize) / context.sampleRate)];
    return Object.keys(tones).filter((name) => level(tones[name]) > AUDIBLE_DB);
  };
}

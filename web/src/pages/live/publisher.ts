/**
 * The state of the "Go live" page: opens and closes devices, maintains the session and replaces its tracks. There is
 * one per window. It outlives the page, so that the user can navigate while live.
 */
import { useEffect } from "preact/hooks";
import { Problem } from "../../../rtc/src/problem";
import { type Publisher as Broadcast, publish } from "../../../rtc/src/publisher";
import type { Rates } from "../../../rtc/src/stats";
import { client, tokenFor } from "../../api/keystone";
import { RTC_BASE } from "../../config";
import { studio } from "../../text/studio";
import { setOnAir } from "../../ui/onair";
import { useStore } from "../../ui/store";
import { preload } from "./compositor";
import { BLOCKED, type CaptureSettings, capture, flipped, QUALITIES, type Quality, size, stopAll } from "./devices";
import { remainingScene, sceneFor } from "./layout";
import { Mixer } from "./mixer";
import { Recovery } from "./recovery";
import { assertMayResume } from "./resume";
import { cameraOf, hasEnded, isDevice, isScreen, keepMuted, screenOf } from "./tracks";

export type Phase = "off" | "opening" | "idle" | "starting" | "live" | "reconnecting";

export interface Shown {
  phase: Phase;
  /** The settings of `media`, or of the next capture. */
  settings: CaptureSettings;
  simulcast: boolean;
  media: MediaStream | undefined;
  /** What viewers get of `media`. */
  output: MediaStream | undefined;
  rates: Rates | undefined;
  problem: unknown;
  /** The problem ended a broadcast, and the devices are off. */
  dropped: boolean;
  /** Other devices are being opened. */
  switching: boolean;
  /** The system has muted or taken the camera or microphone. The broadcast waits for it. */
  interrupted: boolean;
}

const SETTINGS: CaptureSettings = {
  ...sceneFor("camera"),
  quality: QUALITIES[1] as Quality,
  camera: "",
  microphone: "",
};
const OFF: Shown = {
  phase: "off",
  settings: SETTINGS,
  simulcast: false,
  media: undefined,
  output: undefined,
  rates: undefined,
  problem: undefined,
  dropped: false,
  switching: false,
  interrupted: false,
};
const ON_AIR: readonly Phase[] = ["starting", "live", "reconnecting"];

export class Publisher {
  shown: Shown = OFF;
  /** The settings of the pending capture. */
  #wanted: CaptureSettings | undefined;
  #listeners = new Set<() => void>();
  #broadcast: Broadcast | undefined;
  #mixer = new Mixer(() => this.#onMixerFailure());
  /** Generation counters, so that a cancelled start or capture cannot go live later. */
  #turn = 0;
  #opening = 0;
  /** The camera's settings when it was opened. An ended track may report nothing. */
  #camera: MediaTrackSettings = {};
  #recovery: Recovery | undefined;

  constructor(readonly stream: string) {}

  subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  get onAir(): boolean {
    return ON_AIR.includes(this.shown.phase);
  }

  /** Turns devices on, or replaces them within the session. If the new ones do not start, the previous ones continue. */
  async open(change: Partial<CaptureSettings>): Promise<void> {
    const mine = ++this.#opening;
    // A second change does not undo one that is still pending.
    this.#wanted = { ...(this.#wanted ?? this.shown.settings), ...change };
    const settings = this.#wanted;
    this.#show({ problem: undefined, dropped: false, switching: true, ...(this.onAir ? {} : { phase: "opening" }) });
    try {
      const { media, settings: current } = this.shown;
      const next = await capture(settings, media && { settings: current, media });
      if (this.#opening === mine && screenOf(next)) await preload(next.getVideoTracks());
      if (this.#opening !== mine) return stopAll(next, this.shown.media);
      this.#wanted = undefined;
      await this.#adopt(next, { settings, switching: false, ...(this.onAir ? {} : { phase: "idle" }) });
    } catch (problem) {
      if (this.#opening !== mine) return;
      this.#wanted = undefined;
      this.#show({ problem, switching: false, ...(this.onAir ? {} : { phase: this.shown.media ? "idle" : "off" }) });
    } finally {
      this.#checkDevices();
    }
  }

  /** Switches between the front and the back camera. */
  async flip(): Promise<void> {
    const change = await flipped(this.#camera);
    if (this.shown.media && !this.shown.switching) await this.open(change);
  }

  /** Returns to the camera. If that is off, a broadcast continues with a black picture. */
  stopSharing(): void {
    if (this.onAir || this.shown.settings.cameraOn) this.#continueWithout(isScreen);
    else this.close();
  }

  /** Changes the settings for the next capture. */
  prefer(change: Partial<CaptureSettings>): void {
    this.#show({ settings: { ...this.shown.settings, ...change } });
  }

  /** Applies a quality to the active capture. A device that does not support it is sent unchanged. */
  choose(quality: Quality): void {
    const settings = { ...this.shown.settings, quality };
    const { media } = this.shown;
    const output = media && this.#mixer.update(media, settings);
    this.#show({ settings, output });
    for (const track of media?.getVideoTracks() ?? [])
      void track.applyConstraints(size(isScreen(track) ? "screen" : "camera", quality)).catch(() => undefined);
  }

  /** Applies to the next broadcast. */
  setSimulcast(simulcast: boolean): void {
    this.#show({ simulcast });
  }

  start(takeover: boolean): void {
    const { settings, simulcast, output } = this.shown;
    if (!output) {
      this.#show({ problem: new Problem(0, "no-source", studio.problems.noSource) });
      return;
    }
    const mine = ++this.#turn;
    let wasLive = false;
    /** The IDs of this page's sessions, starting with the last one that went live. */
    let own: string[] = [];
    let interrupted: string | undefined;
    this.#show({ problem: undefined, rates: undefined });
    this.#broadcast = publish(output, `${RTC_BASE}/v1/whip/${this.stream}?defer=1`, {
      takeover,
      bitrate: settings.quality.bitrate,
      simulcast,
      token: async () => {
        if (wasLive) interrupted = await assertMayResume(this.stream, own, interrupted);
        return tokenFor(this.stream, "publish");
      },
      onSession: async (session) => {
        own.push(session);
        // This session now excludes other publishers, but one may have come and gone since the first check.
        if (wasLive) await assertMayResume(this.stream, own, interrupted);
      },
      onRates: (rates) => this.#show({ rates }),
      onState: (now) => {
        if (this.#turn !== mine) return;
        if (now.state === "live") {
          wasLive = true;
          own = own.slice(-1);
        }
        if (now.state !== "failed") return this.#show({ phase: now.state });
        // The user may not notice that the broadcast has ended, so the camera must not stay on.
        if (wasLive) this.close();
        else this.stop();
        const isBlocked = !wasLive && now.problem instanceof Problem && now.problem.code === "media-lost";
        const problem = isBlocked ? new Problem(0, "network-blocks", studio.problems.networkBlocks) : now.problem;
        this.#show({ problem, dropped: wasLive });
      },
    });
  }

  /** Opens the devices and goes live. */
  async restart(): Promise<void> {
    await this.open({});
    if (this.shown.phase === "idle") this.start(false);
  }

  /** Ends the broadcast and keeps the preview. */
  stop(): void {
    this.#turn++;
    this.#broadcast?.stop();
    this.#broadcast = undefined;
    this.#show({ rates: undefined, phase: this.shown.media ? "idle" : "off" });
  }

  /** Ends the broadcast and closes the devices. */
  close(): void {
    this.#opening++;
    this.#wanted = undefined;
    this.#stopRecovery();
    stopAll(this.shown.media);
    this.#mixer.close();
    this.#show({ media: undefined, output: undefined, switching: false, interrupted: false });
    this.stop();
  }

  async #adopt(next: MediaStream, change: Partial<Shown> = {}): Promise<void> {
    const before = this.shown.media;
    keepMuted(before, next);
    for (const track of next.getTracks()) {
      if (before?.getTracks().includes(track)) continue;
      if (track === cameraOf(next)) this.#camera = track.getSettings();
      track.addEventListener("ended", () => this.#onEnded(track));
      for (const event of ["mute", "unmute"]) track.addEventListener(event, () => this.#checkDevices());
    }
    this.#stopRecovery();
    const output = this.#mixer.update(next, change.settings ?? this.shown.settings);
    this.#show({ ...change, media: next, output });
    await this.#broadcast?.replace(output);
    stopAll(before, next);
  }

  /** Opens nothing, so it also works in a hidden tab. It cancels a pending capture, which may hold the removed tracks. */
  #continueWithout(isRemoved: (track: MediaStreamTrack) => boolean): void {
    const { media, settings, phase } = this.shown;
    if (!media) return;
    this.#opening++;
    this.#wanted = undefined;
    const next = new MediaStream(media.getTracks().filter((track) => !isRemoved(track)));
    const scene = remainingScene(settings.layout, {
      cameraOn: Boolean(cameraOf(next)),
      screenOn: Boolean(screenOf(next)),
    });
    void this.#adopt(next, {
      settings: { ...settings, ...scene },
      switching: false,
      phase: this.onAir ? phase : "idle",
    });
    this.#checkDevices();
  }

  #onMixerFailure(): void {
    if (this.shown.settings.cameraOn) this.stopSharing();
    else this.close();
    this.#show({ problem: new Problem(0, "cannot-draw", studio.problems.cannotDraw) });
  }

  #onEnded(track: MediaStreamTrack): void {
    if (!this.shown.media?.getTracks().includes(track)) return;
    if (track === screenOf(this.shown.media)) this.stopSharing();
    else this.#checkDevices();
  }

  /** Starts the recovery of devices that have ended, other than those being replaced. */
  #checkDevices(): void {
    const { media, switching } = this.shown;
    if (!media || switching) return;
    const screen = screenOf(media);
    // The share can end while the browser is still asking for the camera.
    if (screen && hasEnded(screen)) {
      this.stopSharing();
      return;
    }
    const tracks = media.getTracks().filter(isDevice);
    const ended = tracks.some(hasEnded);
    this.#show({ interrupted: ended || tracks.some(({ muted }) => muted) });
    if (!ended) return;
    this.#recovery ??= new Recovery(
      () => this.#reopen(),
      () => this.#giveUpDevices(),
      screen !== undefined,
    );
    this.#recovery.retry();
  }

  async #reopen(): Promise<void> {
    const { media, switching } = this.shown;
    if (!media || switching) return;
    const mine = ++this.#opening;
    // Pinned, so that a camera which the streamer did not choose never goes on air.
    const settings = { ...this.shown.settings, camera: this.#camera.deviceId ?? this.shown.settings.camera };
    try {
      const next = await capture(settings, { settings, media });
      if (this.#opening !== mine || this.#recovery?.expired) return stopAll(next, this.shown.media);
      await this.#adopt(next);
      this.#checkDevices();
    } catch (problem) {
      // Any other failure is retried.
      const blocked = problem instanceof Problem && problem.code === BLOCKED && !document.hidden;
      if (blocked && this.#opening === mine) this.#giveUpDevices();
    }
  }

  #stopRecovery(): void {
    this.#recovery?.stop();
    this.#recovery = undefined;
  }

  #giveUpDevices(): void {
    if (this.shown.settings.screenOn) {
      this.#continueWithout(hasEnded);
      this.#show({ problem: new Problem(0, "source-ended", studio.problems.sourceEnded) });
      return;
    }
    const { onAir } = this;
    this.close();
    const { sourceEnded, sourceEndedLive } = studio.problems;
    const problem = new Problem(0, "source-ended", onAir ? sourceEndedLive : sourceEnded);
    this.#show({ problem, dropped: onAir });
  }

  #show(change: Partial<Shown>): void {
    this.shown = { ...this.shown, ...change };
    const { phase } = this.shown;
    if (present === this) setOnAir(this.onAir ? { stream: this.stream, phase, stop: () => this.close() } : undefined);
    for (const listener of this.#listeners) listener();
  }
}

let present: Publisher | undefined;

/** This window's publisher for a stream. Closes the publisher of any other stream. */
function publisherFor(stream: string): Publisher {
  if (present?.stream !== stream) {
    present?.close();
    present = new Publisher(stream);
  }
  return present;
}

addEventListener("pagehide", () => present?.close());
addEventListener("beforeunload", (event) => {
  // The browser asks whether to leave.
  if (present?.onAir) event.preventDefault();
});
client.subscribe(() => {
  if (client.who.phase === "out") present?.close();
});

/** A stream's publisher and its state. On unmount, the devices are closed unless they are on air. */
export function usePublisher(stream: string): [Publisher, Shown] {
  const publisher = publisherFor(stream);
  const shown = useStore(publisher.subscribe, () => publisher.shown);
  useEffect(
    () => () => {
      if (!publisher.onAir) publisher.close();
    },
    [],
  );
  return [publisher, shown];
}

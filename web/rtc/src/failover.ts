/** Moves a viewer to another edge when its own drains or falls silent. */
import { isReady, replaceTracks, whenDraining } from "./handover.js";
import { race, requestTimes } from "./race.js";
import { Rescue } from "./rescue.js";
import { type OpenOptions, send } from "./signal.js";
import type { Watching } from "./whep.js";

/** An edge without peers names no timeout. Each viewer then takes a random one from this range. */
const DEFAULT_TIMEOUT_MIN_MS = 450;
const TIMEOUT_MAX_MS = 750;
/** A silence that ended by itself raises the timeout to a multiple of its duration, for this long. */
const FALSE_ALARM_FACTOR = 2;
const FALSE_ALARM_MEMORY_MS = 60_000;
/** Added while only keepalives arrive, so that a lost one is no alarm. The default timeout needs no margin. */
const IDLE_MARGIN_MS = 300;
const DELETE_TIMEOUT_MS = 5_000;

export class Failover {
  /** The latest round trip to the edge. */
  rttMs = 0;
  readonly #timeoutMs: number;
  readonly #unpoll: () => void;
  readonly #stopped = new AbortController();
  #rescue: Rescue | undefined;
  /** The connection that is about to replace the silent one. */
  #candidate: RTCPeerConnection | undefined;
  #silenceMs = 0;
  #packets = 0;
  #isIdle = false;
  #raised = { timeoutMs: 0, until: 0 };

  /** `adopt` gets the session that now plays in `video`, and must stop this one. */
  constructor(
    readonly session: Watching,
    readonly video: HTMLVideoElement,
    readonly open: (options?: OpenOptions) => Promise<Watching>,
    readonly adopt: (next: Watching) => void,
  ) {
    this.#timeoutMs =
      session.silenceTimeoutMs || DEFAULT_TIMEOUT_MIN_MS + Math.random() * (TIMEOUT_MAX_MS - DEFAULT_TIMEOUT_MIN_MS);
    this.#unpoll = whenDraining(
      session.url,
      async () => void (await this.#switchTo(await open(), this.#stopped.signal)),
      () => this.#isIdle,
    );
  }

  /** The edge has sent something. `packets` is the total of RTP packets. */
  alive(packets: number): void {
    this.#isIdle = packets === this.#packets && Boolean(this.session.silenceTimeoutMs);
    this.#packets = packets;
    if (!this.#rescue) return;
    this.#rescue.cancel();
    this.#rescue = undefined;
    this.#raised = {
      timeoutMs: FALSE_ALARM_FACTOR * this.#silenceMs,
      until: performance.now() + FALSE_ALARM_MEMORY_MS,
    };
  }

  /** The edge has been silent for this long. Returns whether a replacement is still expected. */
  silent(durationMs: number): boolean {
    this.#silenceMs = durationMs;
    const raisedMs = performance.now() < this.#raised.until ? this.#raised.timeoutMs : 0;
    const timeoutMs = Math.max(this.#timeoutMs, 2 * this.rttMs, raisedMs) + (this.#isIdle ? IDLE_MARGIN_MS : 0);
    if (durationMs < Math.min(TIMEOUT_MAX_MS, timeoutMs)) return false;
    this.#rescue ??= new Rescue((signal, onAnswer) => this.#replace(signal, onAnswer));
    // A busy device needs a while to decode a long GOP. Starting over would only repeat that.
    return this.#rescue.isPending || ["connected", "completed"].includes(this.#candidate?.iceConnectionState ?? "");
  }

  stop(): void {
    this.#stopped.abort();
    this.#rescue?.cancel();
    this.#unpoll();
  }

  /** All requests carry the same offer, and only the first answer is applied. The other sessions never connect, so they are not counted. */
  async #replace(cancelled: AbortSignal, onAnswer: () => void): Promise<void> {
    const { url, silenceTimeoutMs } = this.session;
    const times = silenceTimeoutMs ? requestTimes(this.#silenceMs, this.rttMs) : [0];
    const post: typeof send = (endpoint, init) =>
      race(times, (signal) => send(endpoint, { ...init, signal }), [init.signal, cancelled]);
    const next = await this.open({ replaces: url, post });
    onAnswer();
    this.#candidate = next.pc;
    if (!(await this.#switchTo(next, cancelled, 0)) || !url) return;
    // The viewer counts twice until a DELETE reaches a working edge. The first request is the one that `adopt` has sent.
    const sent: Promise<unknown>[] = [this.session.stop()];
    await race(times, (signal) => sent.pop() ?? send(url, { method: "DELETE", signal }), [
      AbortSignal.timeout(DELETE_TIMEOUT_MS),
    ]);
  }

  /** Returns whether `next` became ready and was still needed. */
  async #switchTo(next: Watching, cancelled: AbortSignal, catchUpMs?: number): Promise<boolean> {
    const { video, session } = this;
    if (!(await isReady(next.pc, video.videoWidth > 0, catchUpMs, cancelled)) || cancelled.aborted) {
      await next.stop();
      return false;
    }
    for (const stream of new Set([session.media, video.srcObject as MediaStream])) replaceTracks(stream, next.media);
    this.adopt({ ...next, media: session.media });
    return true;
  }
}

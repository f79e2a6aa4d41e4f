/** Requests of hls.js that a pushed response serves. They fail if it cannot, and the hedged loader then sends an ordinary one. */
import type { Loader, LoaderCallbacks, LoaderContext, LoaderStats } from "hls.js/light";
import type { PushStream } from "./hls-push-stream";
import { isBefore, type Position, playlistText, type Transfer } from "./hls-push-wire";

/** An ordinary reload can win narrowly when the encoder is late. A pushed response that is further behind has hung, or is being buffered. */
const OVERTAKEN_TIMEOUT_MS = 40;
/** A proxy that buffers holds back the end of a part until the next. Up to this share, that wait says nothing about the link. */
const HELD_SHARE_MAX = 0.25;

abstract class PushedRequest implements Loader<LoaderContext> {
  context: LoaderContext | null = null;
  #callbacks: LoaderCallbacks<LoaderContext> | undefined;
  readonly #changed = (): void => this.check();

  constructor(
    readonly stream: PushStream,
    readonly stats: LoaderStats,
  ) {}

  /** Settles the request if the stream's state allows that. */
  protected abstract check(): void;

  load(context: LoaderContext, _config: unknown, callbacks: LoaderCallbacks<LoaderContext>): void {
    this.context = context;
    this.#callbacks = callbacks;
    this.stats.loading.start = performance.now();
    this.stream.watch(this.#changed);
    this.check();
  }

  abort(): void {
    const callbacks = this.#callbacks;
    this.destroy();
    if (!callbacks || !this.context) return;
    this.stats.aborted = true;
    callbacks.onAbort?.(this.stats, this.context, null);
  }

  destroy(): void {
    this.#callbacks = undefined;
    this.stream.unwatch(this.#changed);
  }

  /** Without content, the request fails. hls.js expects no callback before `load` has returned. */
  protected async settle(content?: ArrayBuffer | Promise<string | undefined>): Promise<void> {
    this.stream.unwatch(this.#changed);
    const data = await content;
    const { context, stats } = this;
    const callbacks = this.#callbacks;
    this.destroy();
    if (!callbacks || !context) return;
    stats.loading.end = performance.now();
    if (data === undefined) callbacks.onError({ code: 0, text: "not pushed" }, context, null, stats);
    else callbacks.onSuccess({ url: context.url, data, code: 200 }, stats, context, null);
  }
}

export class PushedPlaylist extends PushedRequest {
  constructor(
    stream: PushStream,
    stats: LoaderStats,
    readonly position: Position,
  ) {
    super(stream, stats);
  }

  protected check(): void {
    const { latest, playlist, state } = this.stream;
    if (latest && isBefore(this.position, latest.next)) {
      this.stats.loading.first = performance.now();
      const text = playlistText(latest, playlist.searchParams.get("v") ?? "");
      void this.settle(text.catch(() => void this.stream.close()));
    } else if (state !== "open") {
      void this.settle();
    }
  }
}

export class PushedPart extends PushedRequest {
  #transfer: Transfer | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    stream: PushStream,
    stats: LoaderStats,
    readonly name: string,
    readonly roundTripMs: number,
  ) {
    super(stream, stats);
  }

  override destroy(): void {
    clearTimeout(this.#timer);
    super.destroy();
  }

  protected check(): void {
    const { stream } = this;
    this.#transfer ??= stream.take(this.name);
    const transfer = this.#transfer;
    if (!transfer) {
      // The first part takes a round trip, and the hedged loader notices if it is late.
      const isFirst = this.name === stream.firstPart && !stream.latest;
      if (stream.state !== "open") void this.settle();
      else if (!isFirst) this.#timer ??= setTimeout(() => stream.close(), OVERTAKEN_TIMEOUT_MS);
      return;
    }
    clearTimeout(this.#timer);
    this.#report(transfer);
    if (transfer.endedAt !== undefined) void this.settle(transfer.data.buffer);
    else if (stream.state === "closed") void this.settle();
  }

  /** hls.js estimates the bandwidth from these times. They describe a request that has taken as long as the transfer, however long ago that was. */
  #report({ data, loaded, startedAt, endedAt, previous }: Transfer): void {
    if (startedAt === undefined) return;
    const { stats } = this;
    stats.total = data.length;
    stats.loaded = loaded;
    stats.loading.first = startedAt;
    if (endedAt !== undefined) {
      const earlierShare = previous.loaded / loaded;
      const mayBeHeld = !this.stream.isSteady && earlierShare >= 1 - HELD_SHARE_MAX;
      const durationMs = mayBeHeld ? (previous.at - startedAt) / earlierShare : endedAt - startedAt;
      stats.loading.first = performance.now() - durationMs;
    }
    stats.loading.start = stats.loading.first - this.roundTripMs;
  }
}

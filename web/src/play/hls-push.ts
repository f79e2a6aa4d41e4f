/** Decides when a session gets its playlists and parts in one pushed response, and which requests of hls.js that serves. Times are in milliseconds. */
import type { FragmentLoaderContext, Loader, LoaderContext, LoaderStats } from "hls.js/light";
import { PushedPart, PushedPlaylist } from "./hls-push-request";
import { HEALTHY_DURATION_MS, PushStream } from "./hls-push-stream";
import { isBefore, type Position } from "./hls-push-wire";

const OFFER_HEADER = "x-keystone-push";
/** By the first retry, the balancer has ejected a hung edge. The delay doubles with each response that fails early. */
const RETRY_DELAY_MIN_MS = 1_000;
const RETRY_DELAY_MAX_MS = 60_000;

type Request = Loader<LoaderContext>;

interface Timing {
  partMs: number;
  roundTripMs: number;
}

export class Push {
  #isOffered = false;
  /** hls.js has asked for a part of this rendition, and not for a segment since. So it is near the live edge, and will use what is pushed. */
  #wantsParts = false;
  /** The path of the playlist that hls.js follows. */
  #rendition = "";
  #stream: PushStream | undefined;
  #retryAt = 0;
  #retryDelayMs = RETRY_DELAY_MIN_MS;

  /** `onCongestion` gets the rate of a link that has become too slow. The average of hls.js takes many seconds to fall that far. */
  constructor(readonly onCongestion?: (bitsPerSecond: number) => void) {}

  /** Parts have been arriving in time without requests. */
  get isSteady(): boolean {
    return this.#stream?.isSteady ?? false;
  }

  get isCrowdedOut(): boolean {
    return this.#stream?.isCrowdedOut ?? false;
  }

  close(): void {
    this.#stream?.close();
  }

  /** Takes note of an ordinary request that has succeeded. */
  responded(context: LoaderContext, request: Request): void {
    if ("frag" in context) return;
    this.#isOffered = "DecompressionStream" in globalThis && Boolean(request.getResponseHeader?.(OFFER_HEADER));
  }

  /** Sees every request of hls.js. Returns one that reports to `stats`, unless an ordinary one is needed. */
  request(context: LoaderContext, stats: LoaderStats, { partMs, roundTripMs }: Timing): Request | undefined {
    const url = new URL(context.url, location.href);
    if (!("frag" in context)) return this.#playlist(url, stats, partMs);
    const { part } = context as FragmentLoaderContext;
    const stream = this.#stream;
    this.#wantsParts = Boolean(part);
    if (!part || !stream) return undefined;
    const name = url.pathname.slice(url.pathname.lastIndexOf("/") + 1);
    const isComing = stream.state === "open" && !isBefore({ msn: part.fragment.sn, part: part.index }, stream.next);
    return isComing || stream.parts.has(name) ? new PushedPart(stream, stats, name, roundTripMs) : undefined;
  }

  #playlist(url: URL, stats: LoaderStats, partMs: number): Request | undefined {
    if (url.pathname !== this.#rendition) {
      this.#rendition = url.pathname;
      this.#wantsParts = false;
      this.close();
    }
    const { searchParams: query } = url;
    if (!query.has("_HLS_part")) return undefined;
    const position = { msn: Number(query.get("_HLS_msn")), part: Number(query.get("_HLS_part")) };
    if (this.#isOffered && this.#wantsParts && performance.now() >= this.#retryAt)
      void this.#open(url, position, partMs);
    return this.#stream?.state === "open" ? new PushedPlaylist(this.#stream, stats, position) : undefined;
  }

  async #open(playlist: URL, position: Position, partMs: number): Promise<void> {
    const openedAt = performance.now();
    this.#retryAt = Number.POSITIVE_INFINITY;
    this.#stream = new PushStream(playlist, position, partMs, this.onCongestion);
    await this.#stream.run();
    if (performance.now() - openedAt >= HEALTHY_DURATION_MS) this.#retryDelayMs = RETRY_DELAY_MIN_MS;
    this.#wantsParts = false;
    this.#retryAt = performance.now() + this.#retryDelayMs;
    // A change of rendition is no failure.
    if (playlist.pathname === this.#rendition)
      this.#retryDelayMs = Math.min(2 * this.#retryDelayMs, RETRY_DELAY_MAX_MS);
  }
}

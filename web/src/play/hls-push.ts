/** Decides when a session gets its playlists and parts in one pushed response, and which requests of hls.js that serves. Times are in milliseconds. */
import type { FragmentLoaderContext, Loader, LoaderContext, LoaderStats, PlaylistLoaderContext } from "hls.js/light";
import { PushedPart, PushedPlaylist } from "./hls-push-request";
import { HEALTHY_DURATION_MS, PushStream } from "./hls-push-stream";
import { isBefore } from "./hls-push-wire";

const OFFER_HEADER = "x-keystone-push";
/** By the first retry, the balancer has ejected a hung edge. The delay doubles with each response that fails early. */
const RETRY_DELAY_MIN_MS = 1_000;
const RETRY_DELAY_MAX_MS = 60_000;

type Request = Loader<LoaderContext>;

interface Timing {
  partMs: number;
  roundTripMs: number;
}

interface Rendition {
  url: URL;
  level: number | null;
}

export class Push {
  #isOffered = false;
  /** The playlist that hls.js follows. */
  #rendition: Rendition | undefined;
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
    if (!("frag" in context)) return this.#playlist({ url, level: (context as PlaylistLoaderContext).level }, stats);
    const { frag, part } = context as FragmentLoaderContext;
    if (!part) return undefined;
    const position = { msn: part.fragment.sn, part: part.index };
    const name = url.pathname.slice(url.pathname.lastIndexOf("/") + 1);
    const rendition = this.#rendition;
    // A player that asks for a part will ask for all later ones, so even those that exist already come in the response.
    if (this.#isOffered && rendition?.level === frag.level && performance.now() >= this.#retryAt) {
      this.#stream = new PushStream(rendition.url, position, name, partMs, this.onCongestion);
      void this.#run(this.#stream);
    }
    const stream = this.#stream;
    if (!stream) return undefined;
    const isComing = stream.state === "open" && !isBefore(position, stream.next);
    return isComing || stream.parts.has(name) ? new PushedPart(stream, stats, name, roundTripMs) : undefined;
  }

  #playlist(rendition: Rendition, stats: LoaderStats): Request | undefined {
    if (rendition.url.pathname !== this.#rendition?.url.pathname) this.close();
    this.#rendition = rendition;
    const query = rendition.url.searchParams;
    if (!query.has("_HLS_part")) return undefined;
    const position = { msn: Number(query.get("_HLS_msn")), part: Number(query.get("_HLS_part")) };
    return this.#stream?.state === "open" ? new PushedPlaylist(this.#stream, stats, position) : undefined;
  }

  async #run(stream: PushStream): Promise<void> {
    const openedAt = performance.now();
    this.#retryAt = Number.POSITIVE_INFINITY;
    await stream.run();
    if (performance.now() - openedAt >= HEALTHY_DURATION_MS) this.#retryDelayMs = RETRY_DELAY_MIN_MS;
    this.#retryAt = performance.now() + this.#retryDelayMs;
    // A change of rendition is no failure.
    if (stream.playlist.pathname === this.#rendition?.url.pathname)
      this.#retryDelayMs = Math.min(2 * this.#retryDelayMs, RETRY_DELAY_MAX_MS);
  }
}

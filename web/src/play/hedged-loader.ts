/** A loader for hls.js that takes what the edge pushes, requests the rest, and repeats late requests. The first complete response wins. */
import type { HlsConfig, Loader, LoaderCallbacks, LoaderConfiguration, LoaderContext, LoaderStats } from "hls.js/light";
import { beginBlocking, endBlocking } from "./connections";
import { Hedging } from "./hedging";
import type { Push } from "./hls-push";

/** A response that has started is late when it makes no progress for this long. */
const BODY_TIMEOUT_MS = 1_000;
/** With HTTP/1.1, a playlist and a part share six connections. */
const IN_FLIGHT_MAX = 3;
/** An edge that is behind the others refuses what they already have. */
const BEHIND_STATUSES = [400, 404];

type Request = Loader<LoaderContext>;

/** `blockMs` returns how long a blocking playlist reload normally waits. */
export function hedgedLoader(Base: HlsConfig["loader"], blockMs: () => number, push?: Push): HlsConfig["loader"] {
  const hedging = new Hedging();
  return class extends HedgedLoader {
    constructor(config: HlsConfig) {
      super(() => new Base(config), hedging, blockMs, push);
    }
  };
}

class HedgedLoader implements Request {
  context: LoaderContext | null = null;
  /** The statistics of the original request, until a repeat wins. hls.js keeps this object. */
  readonly stats: LoaderStats;
  readonly #original: Request;
  #requests: Request[] = [];
  #repeats = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    readonly create: () => Request,
    readonly hedging: Hedging,
    readonly blockMs: () => number,
    readonly push: Push | undefined,
  ) {
    this.#original = create();
    this.stats = this.#original.stats;
  }

  load(context: LoaderContext, config: LoaderConfiguration, callbacks: LoaderCallbacks<LoaderContext>): void {
    const { hedging, push, stats } = this;
    const blockMs = context.url.includes("_HLS_msn=") ? this.blockMs() : 0;
    const inLane = (index: number): string => {
      const lane = hedging.lane(performance.now(), index);
      return lane ? `${context.url}${context.url.includes("?") ? "&" : "?"}lane=${lane}` : context.url;
    };
    const timing = { partMs: this.blockMs(), roundTripMs: hedging.roundTripMs };
    const pushed = push?.request({ ...context, url: inLane(0) }, stats, timing);
    const hasOrdinary = (): boolean => this.#requests.some((request) => request !== pushed);
    const send = (request: Request, index: number): void => {
      const url = inLane(index);
      this.#requests.push(request);
      this.#whenLate(hedging.delay(blockMs, index), late);
      request.load(
        { ...context, url },
        { ...config },
        {
          onSuccess: (response, own, _, details) => {
            // The multivariant playlist opens a session. It is the first request, so it is never repeated.
            hedging.enabled ||= Boolean(request.getResponseHeader?.("x-keystone-peers"));
            hedging.responded(performance.now(), blockMs, index, own.loading.first - own.loading.start);
            if (request !== pushed) push?.responded(context, request);
            this.#finish(request);
            Object.assign(stats, own);
            callbacks.onProgress?.(stats, context, response.data as ArrayBuffer, details);
            callbacks.onSuccess(
              url === context.url ? response : { ...response, url: context.url },
              stats,
              context,
              details,
            );
          },
          onError: (error, _, details) => {
            this.#requests = this.#requests.filter((other) => other !== request);
            if (request === pushed && !hasOrdinary()) send(this.create(), this.#repeats);
            if (BEHIND_STATUSES.includes(error.code) && !hasOrdinary()) repeat();
            // A pushed request has no timeout, so it is not left to wait alone.
            if (hasOrdinary()) return;
            this.#finish();
            callbacks.onError(error, context, details, stats);
          },
          onTimeout: (_stats, _context, details) => {
            this.#finish();
            callbacks.onTimeout(stats, context, details);
          },
          onAbort: (_stats, _context, details) => callbacks.onAbort?.(stats, context, details),
        },
      );
    };
    const repeat = (): void => {
      if (!hedging.take(this.#repeats)) return;
      // The oldest request is kept: on a slow link it is the first to complete.
      if (this.#requests.length === IN_FLIGHT_MAX) this.#requests.splice(1, 1)[0]?.destroy();
      send(this.create(), ++this.#repeats);
    };
    const late = (): void => {
      repeat();
      // Even without another edge to ask, a proxy may be holding the pushed response back.
      if (!hasOrdinary()) send(this.create(), ++this.#repeats);
    };
    this.context = context;
    if (pushed || blockMs === 0 || (!push?.isCrowdedOut && beginBlocking(this, context.url))) {
      send(pushed ?? this.#original, 0);
    } else {
      // By then the part exists, so the reload holds no connection.
      this.#timer = setTimeout(() => send(this.#original, 0), blockMs);
    }
  }

  abort(): void {
    const [oldest] = this.#requests;
    this.#finish(oldest);
    oldest?.abort();
  }

  destroy(): void {
    this.#finish();
  }

  getCacheAge(): number | null {
    return this.#requests[0]?.getCacheAge?.() ?? null;
  }

  #whenLate(delayMs: number, late: () => void): void {
    const progress = ({ stats }: Request): number => stats.loading.first + stats.loaded;
    const before = new Map(this.#requests.map((request) => [request, progress(request)]));
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      const loading = this.#requests.find((request) => progress(request) !== before.get(request));
      if (!loading) return late();
      this.#finish(loading);
      this.#whenLate(Math.max(delayMs, BODY_TIMEOUT_MS), late);
    }, delayMs);
  }

  /** Cancels all requests but `kept`. */
  #finish(kept?: Request): void {
    endBlocking(this);
    clearTimeout(this.#timer);
    for (const request of this.#requests) if (request !== kept) request.destroy();
    this.#requests = kept ? [kept] : [];
  }
}

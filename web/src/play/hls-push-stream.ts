/** Receives the playlists and parts that an edge pushes for one rendition. Times are in milliseconds. */
import { withConnection } from "./connections";
import { type Position, type Transfer, type Update, UpdateReader } from "./hls-push-wire";

/**
 * A response that ends within this time has failed. The edge ends a healthy one after twice this time, and expects the
 * next request.
 */
export const HEALTHY_DURATION_MS = 10_000;
/**
 * The response is closed when more parts than this, plus the backlog of the first update, are waiting for hls.js. It
 * is then paused or loading whole segments.
 */
const UNCLAIMED_PARTS_MAX = 16;
/** How many recent parts show whether the response keeps up, and the share of their duration that receiving them may take. */
const JUDGED_PARTS_MIN = 3;
const JUDGED_PARTS_MAX = 10;
const BUSY_SHARE_MAX = 0.85;
/** Only a slow link makes several parts in a row take this many times their duration. */
const CONGESTED_FACTOR = 1.2;

interface Received {
  bytes: number;
  ms: number;
}

const total = (parts: Received[], field: keyof Received): number => parts.reduce((sum, part) => sum + part[field], 0);

/** The link's bits per second, if the latest parts show that it cannot carry them. */
function congestedRate(parts: Received[], partMs: number): number | undefined {
  const slow = parts.slice(-JUDGED_PARTS_MIN).filter(({ ms }) => ms > CONGESTED_FACTOR * partMs);
  return slow.length === JUDGED_PARTS_MIN ? (8_000 * total(slow, "bytes")) / total(slow, "ms") : undefined;
}

/** If parts take about as long to arrive as to play, either a queue is growing on the way, or a proxy holds back the end of each until the next. */
function isLagging(parts: Received[], partMs: number): boolean {
  return parts.length >= JUDGED_PARTS_MIN && total(parts, "ms") > BUSY_SHARE_MAX * partMs * parts.length;
}

export class PushStream {
  /** While it is `closing`, only a part that hls.js already waits for is completed. */
  state: "open" | "closing" | "closed" = "open";
  latest: Update | undefined;
  /** It has not opened, because other players hold the connections that can be spared. */
  isCrowdedOut = false;
  /** The parts that hls.js has not taken yet, oldest first. */
  readonly parts = new Map<string, Transfer>();
  readonly #watchers = new Set<() => void>();
  readonly #aborted = new AbortController();
  readonly #received: Received[] = [];
  #unclaimedMax = UNCLAIMED_PARTS_MAX;

  /** It starts with the part at `next`, whose name is `firstPart`. */
  constructor(
    readonly playlist: URL,
    public next: Position,
    readonly firstPart: string,
    readonly partMs: number,
    readonly onCongestion?: (bitsPerSecond: number) => void,
  ) {}

  get isSteady(): boolean {
    return this.state === "open" && this.#received.length === JUDGED_PARTS_MAX;
  }

  /** Resolves when it has closed. */
  async run(): Promise<void> {
    // Ordinary requests take over, and report the error if it concerns them too.
    const outcome = await withConnection(this.playlist.origin, () => this.#receive()).catch(() => undefined);
    this.isCrowdedOut = outcome === "taken";
    this.state = "closed";
    this.#aborted.abort();
    this.#notify();
  }

  close(): void {
    if (this.state !== "open") return;
    this.state = "closing";
    this.#notify();
    if (this.#watchers.size === 0) this.#aborted.abort();
  }

  /** Calls `changed` whenever bytes arrive or the state changes. */
  watch(changed: () => void): void {
    this.#watchers.add(changed);
  }

  unwatch(changed: () => void): void {
    this.#watchers.delete(changed);
    if (this.state === "closing" && this.#watchers.size === 0) this.#aborted.abort();
  }

  /** Removes a part, and those before it, which hls.js has skipped. */
  take(name: string): Transfer | undefined {
    const part = this.parts.get(name);
    for (const older of this.parts.keys()) if (this.parts.has(name)) this.parts.delete(older);
    return part;
  }

  #notify(): void {
    for (const changed of [...this.#watchers]) changed();
  }

  async #receive(): Promise<void> {
    const url = new URL(this.playlist);
    url.pathname = url.pathname.replace(/m3u8$/, "push");
    url.searchParams.delete("_HLS_skip");
    while (this.state === "open") {
      url.searchParams.set("_HLS_msn", String(this.next.msn));
      url.searchParams.set("_HLS_part", String(this.next.part));
      const { ok, body } = await fetch(url.href, { cache: "no-store", signal: this.#aborted.signal });
      if (!ok || !body) return;
      const startedAt = performance.now();
      const reader = new UpdateReader(body);
      for (let update = await reader.next(); update; update = await reader.next()) await this.#accept(update, reader);
      if (performance.now() - startedAt < HEALTHY_DURATION_MS) return;
    }
  }

  async #accept(update: Update, reader: UpdateReader): Promise<void> {
    if (!this.latest) this.#unclaimedMax += update.parts.size - 1;
    this.latest = update;
    this.next = update.next;
    for (const [name, part] of update.parts) this.parts.set(name, part);
    this.#notify();
    const parts = [...update.parts.values()];
    for (const part of parts) {
      const startedAt = performance.now();
      await reader.fill(part, () => this.#notify());
      const ms = performance.now() - startedAt;
      // A proxy holds back only the last part of an update, so the others prove nothing by being quick.
      if (part !== parts.at(-1) && ms <= BUSY_SHARE_MAX * this.partMs) continue;
      this.#received.push({ bytes: part.loaded, ms });
      if (this.#received.length > JUDGED_PARTS_MAX) this.#received.shift();
      const rate = congestedRate(this.#received, this.partMs);
      if (rate && this.state === "open") this.onCongestion?.(rate);
      if (this.parts.size > this.#unclaimedMax || isLagging(this.#received, this.partMs)) this.close();
    }
  }
}

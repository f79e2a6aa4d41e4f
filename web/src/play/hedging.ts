/** Decides when a late HLS request is repeated, in case it has reached a hung edge. Times are in milliseconds. */

const SAMPLES = 8;
/** A request is late after a multiple of the usual response time, plus a margin. */
const LATE_FACTOR = 1.5;
const LATE_MARGIN_MS = 50;
/** Each repeat waits longer than the previous one, so that the last is sent after the balancer has ejected the edge. */
const BACKOFF = 1.7;
const REPEATS_MAX = 4;
/** Only timely responses earn repeats, so a paused encoder or an overloaded cluster gets one burst and no more. */
const BUDGET_MAX = 10;
const BUDGET_PER_RESPONSE = 0.25;
/** After this many requests in a row were won by a repeat, the winning lane is used first for a while. */
const LANE_LOSSES = 2;
const LANE_TIMEOUT_MS = 30_000;

/** The second highest, which ignores a single outlier. */
const usual = (samples: number[]): number => [...samples].sort((a, b) => b - a)[1] ?? samples[0] ?? 0;

export class Hedging {
  /** There is another edge that could respond. */
  enabled = false;
  /** Recent times to the first byte. A blocking reload also waits for the encoder. */
  readonly #samples = { immediate: [] as number[], blocking: [] as number[] };
  #budget = BUDGET_MAX;
  #losses = 0;
  #preferred = { lane: 0, until: 0 };

  /** The shortest recent time to a first byte. */
  get roundTripMs(): number {
    const { immediate } = this.#samples;
    return immediate.length > 0 ? Math.min(...immediate) : 0;
  }

  /** How long to wait for a request that has been repeated so many times. `blockMs` is the part duration for a blocking reload, otherwise 0. */
  delay(blockMs: number, repeats: number): number {
    const late = LATE_FACTOR * usual(this.#samples.immediate) + LATE_MARGIN_MS;
    if (repeats > 0) return late * BACKOFF ** (repeats - 1);
    return late + (blockMs && Math.max(blockMs, usual(this.#samples.blocking)));
  }

  /** Whether a request that has been repeated `repeats` times may be sent again. If so, the budget is charged. */
  take(repeats: number): boolean {
    if (!this.enabled || repeats >= REPEATS_MAX || this.#budget < 1) return false;
    this.#budget--;
    return true;
  }

  /**
   * The `lane` query parameter, which gives each repeat a URL of its own. With the same URL, caches would queue it
   * behind the hung request, and a hashing balancer would choose the same edge.
   */
  lane(now: number, repeats: number): number {
    return ((now < this.#preferred.until ? this.#preferred.lane : 0) + repeats) % (REPEATS_MAX + 1);
  }

  /** Records the response to the original request (`winner` 0) or to a repeat. */
  responded(now: number, blockMs: number, winner: number, firstByteMs: number): void {
    if (winner === 0 && firstByteMs < this.delay(blockMs, 0))
      this.#budget = Math.min(BUDGET_MAX, this.#budget + BUDGET_PER_RESPONSE);
    const samples = this.#samples[blockMs ? "blocking" : "immediate"];
    if (samples.push(firstByteMs) > SAMPLES) samples.shift();
    this.#losses = winner === 0 ? 0 : this.#losses + 1;
    if (this.#losses < LANE_LOSSES) return;
    this.#preferred = { lane: this.lane(now, winner), until: now + LANE_TIMEOUT_MS };
    this.#losses = 0;
  }
}

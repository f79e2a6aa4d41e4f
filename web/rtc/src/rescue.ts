/**
 * Races new sessions against a viewer's session that has fallen silent, so that a dead edge costs little time and an outage costs no more
 * than its duration.
 */
import { Problem } from "./problem.js";

/** How long a replacement may take to deliver media, from the silence and from its answer. */
const RESCUE_TIMEOUT_MS = 2_000;
const ANSWER_GRACE_MS = 1_000;
/** Edges end a session after this long without a packet. */
const OUTAGE_TIMEOUT_MS = 30_000;
const RETRY_INTERVAL_MS = 2_000;
/** Requests that hang during an outage all arrive when it ends. */
const REQUESTS_MAX = 2;

/** Opens a session, calls `onAnswer`, and switches to it unless `signal` has been aborted. */
export type Attempt = (signal: AbortSignal, onAnswer: () => void) => Promise<void>;

export class Rescue {
  readonly #startedAt = performance.now();
  #deadline = this.#startedAt + OUTAGE_TIMEOUT_MS;
  #requests = 0;
  readonly #cancelled = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(readonly attempt: Attempt) {
    this.#request();
  }

  /** Whether to keep the silent session. While no server responds, the fault is probably the client's own network. */
  get isPending(): boolean {
    return performance.now() < this.#deadline;
  }

  cancel(): void {
    this.#cancelled.abort();
    clearTimeout(this.#timer);
  }

  #request(): void {
    this.#timer = setTimeout(() => this.#request(), RETRY_INTERVAL_MS);
    if (this.#requests >= REQUESTS_MAX) return;
    this.#requests++;
    const onAnswer = (): void =>
      this.#onServerResponse(Math.max(this.#startedAt + RESCUE_TIMEOUT_MS, performance.now() + ANSWER_GRACE_MS));
    this.attempt(this.#cancelled.signal, onAnswer).catch((problem: unknown) => {
      this.#requests--;
      // What the token function throws, a failed `fetch` for example, is no response either.
      if (problem instanceof Problem && problem.code !== "network") this.#onServerResponse(0);
    });
  }

  #onServerResponse(deadline: number): void {
    clearTimeout(this.#timer);
    this.#deadline = Math.min(this.#deadline, deadline);
  }
}

/** The element's play token: a fixed one, or the latest from the page's callback. */
import type { KeystonePlayerElement, TokenCallback } from "../../rtc/src/element";
import { Problem } from "../../rtc/src/problem";
import { isToken, renewalDelay } from "../play/remote";

const CALLBACK_TIMEOUT_MS = 10_000;
/** How long a result without a readable expiry is used. */
const DEFAULT_LIFETIME_MS = 30_000;

export class Tokens {
  #cached: { token: Promise<string | undefined>; until: number } | undefined;

  constructor(readonly given: KeystonePlayerElement["token"]) {}

  get renewable(): boolean {
    return typeof this.given === "function";
  }

  /** Calls the callback only when a token is due. Concurrent requests share one call. */
  async get(): Promise<string | undefined> {
    if (typeof this.given !== "function") return validate(this.given);
    if (this.#cached && Date.now() < this.#cached.until) return this.#cached.token;
    const cached = { token: requestToken(this.given).then(validate), until: Number.POSITIVE_INFINITY };
    this.#cached = cached;
    try {
      const token = await cached.token;
      cached.until = Date.now() + (renewalDelay(token, Date.now()) ?? DEFAULT_LIFETIME_MS);
      return token;
    } catch (problem) {
      cached.until = 0;
      throw problem;
    }
  }

  /** For status polls. They do not call a failing callback, which would defeat the player's backoff. */
  async forPolling(): Promise<string | undefined> {
    return this.#cached?.until === 0 ? undefined : this.get();
  }

  /** The server has refused the token. */
  discard(): void {
    this.#cached = undefined;
  }
}

/** A failure is reported as a network error, so the player retries with backoff. */
async function requestToken(callback: TokenCallback): Promise<unknown> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const timeout = new Promise((_, reject) => {
    const message = `<keystone-player>: the token callback did not return within ${CALLBACK_TIMEOUT_MS} ms`;
    timer = setTimeout(() => reject(new Error(message)), CALLBACK_TIMEOUT_MS);
  });
  try {
    return await Promise.race([callback(), timeout]);
  } catch (cause) {
    reportError(cause);
    throw new Problem(0, "network", "the token callback failed");
  } finally {
    clearTimeout(timer);
  }
}

function validate(value: unknown): string | undefined {
  if (value === undefined || value === null || value === "") return undefined;
  if (isToken(value)) return value;
  throw new Problem(400, "invalid-token", "the page gave the player something that is not a token");
}

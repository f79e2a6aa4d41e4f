/**
 * The control-api client. The access token is kept in memory only; the refresh token is an HttpOnly cookie. The token
 * is renewed before it expires or after a 401, and concurrent requests share one renewal.
 */
import { networkProblem, Problem, problemOf } from "../../rtc/src/problem";
import { browserStore, type Store } from "../ui/storage";
import type { AccessToken, User } from "./schema";

/** Renew this long before expiry, so that the token does not expire in flight. */
const RENEW_MARGIN_MS = 30_000;
/** Indicates that a refresh cookie may exist. Holds no secret. */
const HINT = "keystone.signed-in";
/** CSRF protection: a form on another site cannot send this header. */
const CSRF_HEADER = { "X-Keystone": "1" };

export type Who =
  | { phase: "starting" }
  /** `expired`: the server ended the user's sign-in. */
  | { phase: "out"; expired: boolean }
  | { phase: "in"; user: User };

interface Held {
  token: string;
  endsAt: number;
}

export class Client {
  #held: Held | undefined;
  #renewing: Promise<void> | undefined;
  #who: Who = { phase: "starting" };
  #reached = true;
  #listeners = new Set<() => void>();

  constructor(
    private readonly base: string,
    private readonly storage: Store = browserStore,
    private readonly now: () => number = Date.now,
  ) {}

  get who(): Who {
    return this.#who;
  }

  /** Whether the last request was answered by control-api itself. */
  get reached(): boolean {
    return this.#reached;
  }

  /** Calls `listener` whenever `who` or `reached` changes. Returns the function that unsubscribes. */
  subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  /**
   * Restores the browser's sign-in. If the server is unreachable, the user stays signed out until a later call
   * succeeds. `returned`: the browser has just signed in through SSO.
   */
  async start(returned = false): Promise<void> {
    if (this.storage.getItem(HINT) === null && !returned) return this.#become({ phase: "out", expired: false });
    await this.#renew().catch(() => this.#who.phase === "starting" && this.#become({ phase: "out", expired: false }));
  }

  /** `code`: of the authenticator app, for accounts that have one. */
  async login(email: string, password: string, code?: string): Promise<void> {
    const body = { email, password, ...(code ? { code } : {}) };
    const answer = await this.#post("/v1/auth/login?session=cookie", body, CSRF_HEADER);
    this.#signedIn((await answer.json()) as AccessToken);
  }

  async register(email: string, password: string, displayName: string): Promise<void> {
    const name = displayName === "" ? {} : { display_name: displayName };
    await this.#post("/v1/auth/register", { email, password, ...name }, {});
    await this.login(email, password);
  }

  /** Signs out locally at once, and then at the server. */
  async logout(): Promise<void> {
    const headers = { ...CSRF_HEADER, ...this.#bearer() };
    this.#signedOut(false);
    await this.#send(new Request(absolute(`${this.base}/v1/auth/logout?session=cookie`), { method: "POST", headers }));
  }

  /** The user changed their own account. */
  update(user: User): void {
    this.#become({ phase: "in", user });
  }

  /** One request, with the user's token if somebody is signed in. Throws a {@link Problem} unless it succeeds. */
  fetch = async (request: Request): Promise<Response> => {
    if (this.#held && this.#held.endsAt - RENEW_MARGIN_MS <= this.now()) await this.#renew();
    const again = request.clone();
    try {
      return await this.#send(this.#dressed(request));
    } catch (problem) {
      if (!(problem instanceof Problem) || problem.status !== 401 || !this.#held) throw problem;
      await this.#renew();
      return this.#send(this.#dressed(again));
    }
  };

  /** Without the user's token, which therefore needs no renewal. */
  fetchAnonymously = (request: Request): Promise<Response> => this.#send(request);

  #post(path: string, body: object, headers: Record<string, string>): Promise<Response> {
    const init = {
      method: "POST",
      headers: { ...headers, "Content-Type": "application/json" },
      body: JSON.stringify(body),
    };
    return this.#send(new Request(absolute(this.base + path), init));
  }

  async #send(request: Request): Promise<Response> {
    let answer: Response;
    try {
      answer = await fetch(request, { credentials: "same-origin", cache: "no-store" });
    } catch (cause) {
      if (request.signal.aborted) throw cause;
      this.#reach(false);
      throw networkProblem();
    }
    if (answer.ok) {
      this.#reach(true);
      return answer;
    }
    const problem = await problemOf(answer);
    // A proxy's own error page means that control-api is unreachable.
    this.#reach(!(problem.status >= 502 && problem.code === `http-${problem.status}`));
    throw problem;
  }

  /** A rejected renewal signs out. Without a response, the old token is kept for another attempt. */
  #renew(): Promise<void> {
    const path = absolute(`${this.base}/v1/auth/refresh?session=cookie`);
    this.#renewing ??= this.#send(new Request(path, { method: "POST", headers: CSRF_HEADER }))
      .then(async (answer) => this.#signedIn((await answer.json()) as AccessToken))
      .catch((problem: unknown) => {
        if (problem instanceof Problem && problem.status >= 400 && problem.status < 500 && problem.status !== 429)
          this.#signedOut(true);
        throw problem;
      })
      .finally(() => {
        this.#renewing = undefined;
      });
    return this.#renewing;
  }

  #dressed(request: Request): Request {
    for (const [name, value] of Object.entries(this.#bearer())) request.headers.set(name, value);
    return request;
  }

  #bearer(): Record<string, string> {
    return this.#held ? { Authorization: `Bearer ${this.#held.token}` } : {};
  }

  #signedIn({ access_token, expires_in, user }: AccessToken): void {
    this.#held = { token: access_token, endsAt: this.now() + expires_in * 1000 };
    this.storage.setItem(HINT, "1");
    this.#become({ phase: "in", user });
  }

  #signedOut(expired: boolean): void {
    this.#held = undefined;
    this.storage.removeItem(HINT);
    this.#become({ phase: "out", expired });
  }

  #become(who: Who): void {
    this.#who = who;
    this.#tell();
  }

  #reach(reached: boolean): void {
    if (this.#reached === reached) return;
    this.#reached = reached;
    this.#tell();
  }

  #tell(): void {
    for (const listener of this.#listeners) listener();
  }
}

/** Not every environment accepts a relative URL in `Request`. */
function absolute(path: string): string {
  return new URL(path, location.href).href;
}

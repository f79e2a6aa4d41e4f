/**
 * The credential in a link to a private stream: `?k=`, a code that control-api exchanges for a play token, or in older links `#token=`,
 * the token itself.
 */
import { networkProblem, type Problem, problemOf } from "../../rtc/src/problem";
import { API_BASE } from "../config";

/** A link's token is valid for four hours, and is replaced after this time. */
const RENEWAL_INTERVAL_MS = 3_600_000;

let cached: { link: string; until: number; token: Promise<string> } | undefined;

/** The last token of a link that was made for one person. */
let personalToken: string | undefined;
export const isPersonal = (token: string): boolean => token === personalToken;

/** From the parent window. It replaces the link's credential, and never enters a URL of this page. */
let replacement: string | undefined;

const code = (): string | null => (replacement ? null : new URLSearchParams(location.search).get("k"));
const token = (): string | null => new URLSearchParams(location.hash.slice(1)).get("token");

/** The token from the parent window or from `#token=`. `undefined` for a `?k=` link, which `givenToken` exchanges. */
export const currentToken = (): string | undefined => replacement ?? token() ?? undefined;

export function replaceToken(next: string): void {
  replacement = next;
}

/** The suffix that passes the credential on in links to the same stream. Empty without one. */
export function behind(): string {
  if (code() !== null) return `?k=${encodeURIComponent(code() ?? "")}`;
  return token() === null ? "" : `#token=${token()}`;
}

/** The link's play token. The whole page shares one exchange, and shares its failure until a retry is due. */
export async function givenToken(id: string): Promise<string | undefined> {
  const given = code();
  if (given === null) return currentToken();
  const link = `${id} ${given}`;
  if (cached?.link !== link || cached.until <= Date.now()) {
    const token = exchange(`${API_BASE}/v1/streams/${id}/tokens:open`, given);
    const entry = { link, until: Date.now() + RENEWAL_INTERVAL_MS, token };
    token.catch((problem: Problem) => {
      if (problem.code !== "link-invalid") entry.until = Date.now() + (problem.retryAfter ?? 0) * 1000;
    });
    cached = entry;
  }
  return cached.token;
}

/** Makes the next use exchange the link again. Returns whether the page has a link. */
export function forgetToken(): boolean {
  cached = undefined;
  return code() !== null;
}

/** For API requests. An invalid link counts as none, but a failed exchange is thrown: without the token, a private stream would seem gone. */
export const statusToken = (id: string): Promise<string | undefined> =>
  givenToken(id).catch((problem: Problem) => {
    if (problem.code !== "link-invalid") throw problem;
    return undefined;
  });

/** For a new session. A stream that needs no link plays even if the link fails. */
export function startToken(id: string, load: () => Promise<unknown>): Promise<string | undefined> {
  return givenToken(id).catch((problem) =>
    load().then(
      () => undefined,
      () => {
        throw problem;
      },
    ),
  );
}

async function exchange(path: string, code: string): Promise<string> {
  const headers = { "Content-Type": "application/json" };
  const response = await fetch(path, { method: "POST", headers, body: JSON.stringify({ code }) }).catch(() => {
    throw networkProblem();
  });
  if (!response.ok) throw await problemOf(response);
  const issued = await response.json();
  if (issued.identified) personalToken = issued.token;
  return issued.token;
}

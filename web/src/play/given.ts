/**
 * What came with the link to a private stream: `?k=`, a code that control-api exchanges for a play token, or `#token=`, a play token itself, as in
 * links of before.
 */
import { networkProblem, problemOf } from "../../rtc/src/problem";
import { API_BASE } from "../config";

/** A token lives for four hours; one that is shown again by then is a new one, ms. */
const KEPT_MS = 3_600_000;

let kept: { path: string; until: number; token: Promise<string> } | undefined;

/** From the page around the frame. It replaces what came with the link, and never enters a URL of this page. */
let replacement: string | undefined;

const code = (): string | null => (replacement ? null : new URLSearchParams(location.search).get("k"));
const token = (): string | null => new URLSearchParams(location.hash.slice(1)).get("token");

/** `undefined` also for a code, whose tokens are renewed here. */
export const currentToken = (): string | undefined => replacement ?? token() ?? undefined;

export function replaceToken(next: string): void {
  replacement = next;
}

/** It goes on with links to the same stream; empty where nothing came. */
export function behind(): string {
  if (code() !== null) return `?k=${encodeURIComponent(code() ?? "")}`;
  return token() === null ? "" : `#token=${token()}`;
}

/** The play token of the link. For a new start of the player it is `fresh`: only then is it known whether the link is still good. */
export async function givenToken(id: string, fresh = false): Promise<string | undefined> {
  const given = code();
  if (given === null) return currentToken();
  const path = `${API_BASE}/v1/streams/${id}/tokens:open`;
  if (fresh || kept?.path !== path || kept.until < Date.now())
    kept = { path, until: Date.now() + KEPT_MS, token: exchange(path, given) };
  return kept.token;
}

/** The same for a start of the player. Whatever the link is worth, a stream that can be seen without it is watched without it. */
export function startToken(id: string, load: () => Promise<unknown>): Promise<string | undefined> {
  return givenToken(id, true).catch((problem) =>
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
  const answer = await fetch(path, { method: "POST", headers, body: JSON.stringify({ code }) }).catch(() => {
    throw networkProblem();
  });
  if (!answer.ok) throw await problemOf(answer);
  return (await answer.json()).token;
}

/**
 * One WHIP or WHEP session: RFC 9725 and draft-ietf-wish-whep-04, client side. The offer goes out at once, before candidates are gathered;
 * they follow by PATCH, which a server may refuse without harm.
 */
import { fragment, type Local } from "./fragment.js";
import { iceServers } from "./ice-servers.js";
import { withAudioNack } from "./offer.js";
import { networkProblem, Problem, problemOf } from "./problem.js";

/** Candidates found within this time go out together. */
const TRICKLE_MS = 100;
/** A server that has not answered the offer by then will not. */
const ANSWER_MS = 10_000;

export interface Opened {
  /** The session's own URL. Whoever knows it can end the session. */
  url: string | undefined;
  /** How long the POST took, which tells how far away the server is. */
  postMs: number;
  /** After this long without a packet, a viewer should try another edge. 0 if there is none, or the edge does not say. */
  silenceTimeoutMs: number;
  /** Ends the session; safe to call twice. `stalledMs`: how long a viewer's picture stood still, if that is known. */
  close(stalledMs?: number): Promise<void>;
}

/** Called with the ID of a session that the server has opened, before any media flows. Throwing ends the session. */
export type Allow = (session: string) => Promise<void>;

export interface OpenOptions {
  allow?: Allow | undefined;
  /** The URL of the client's previous session, which this one replaces. */
  replaces?: string | undefined;
  /** Changes the offer. */
  tune?: (sdp: string) => string;
  /** Sends the offer. */
  post?: typeof send;
}

/**
 * Sends the offer of `pc`, applies the answer, and trickles candidates.
 * Throws a {@link Problem}; then no session is left behind, and `pc` is still the caller's to close.
 */
export async function open(
  pc: RTCPeerConnection,
  endpoint: string,
  token?: string,
  { allow, replaces, tune = (sdp) => sdp, post = send }: OpenOptions = {},
): Promise<Opened> {
  const found: RTCIceCandidate[] = [];
  let tell: (() => void) | undefined;
  pc.addEventListener("icecandidate", ({ candidate }) => {
    if (candidate && candidate.candidate !== "") found.push(candidate);
    tell?.();
  });
  const offer = tune(withAudioNack((await pc.createOffer()).sdp ?? ""));
  const auth: Record<string, string> = token === undefined ? {} : { Authorization: `Bearer ${token}` };
  const postedAt = performance.now();
  const answer = await post(endpoint, {
    method: "POST",
    headers: { ...auth, ...(replaces && { "X-Keystone-Replaces": replaces }), "Content-Type": "application/sdp" },
    body: offer,
    signal: AbortSignal.timeout(ANSWER_MS),
  });
  const postMs = performance.now() - postedAt;
  const place = answer.headers.get("location");
  // Relative to the URL that answered, which after a redirect is not the one asked.
  const session = place === null ? undefined : new URL(place, answer.url || new URL(endpoint, document.baseURI)).href;

  let closed: Promise<void> | undefined;
  const close = (stalledMs?: number): Promise<void> => {
    closed ??= session === undefined ? Promise.resolve() : end(session, auth, stalledMs);
    return closed;
  };
  try {
    await allow?.(answer.headers.get("x-keystone-session") ?? "");
    // Gathering starts with the local description, so that is set only once the TURN servers are known.
    const servers = iceServers(answer.headers.get("link"));
    if (servers.length > 0) pc.setConfiguration({ ...pc.getConfiguration(), iceServers: servers });
    await pc.setLocalDescription({ type: "offer", sdp: offer });
    await pc.setRemoteDescription({ type: "answer", sdp: await answer.text() });
  } catch (cause) {
    await close();
    if (cause instanceof Problem) throw cause;
    throw new Problem(0, "bad-answer", `the browser refused the answer: ${cause}`);
  }
  // An ICE-lite server sends no checks, so it has no use for candidates (RFC 8445, section 2.5).
  const isLite = /^a=ice-lite\s*$/m.test(pc.remoteDescription?.sdp ?? "");
  if (session !== undefined && !isLite) tell = trickler(pc, session, auth, answer.headers.get("etag"), found);
  tell?.();
  return { url: session, postMs, silenceTimeoutMs: Number(answer.headers.get("x-keystone-silence-timeout")), close };
}

/** Sends the candidates in `found` by PATCH, in batches. Returns the function to call on each `icecandidate` event. */
function trickler(
  pc: RTCPeerConnection,
  session: string,
  auth: Record<string, string>,
  etag: string | null,
  found: RTCIceCandidate[],
): () => void {
  let due = false;
  let told = 0;
  let over = false;
  const patch = async (): Promise<void> => {
    due = false;
    const complete = pc.iceGatheringState === "complete";
    if (over || pc.signalingState === "closed" || (told === found.length && !complete)) return;
    const local: Local = {
      sdp: pc.localDescription?.sdp ?? "",
      candidates: found.slice(told).map((c) => c.candidate),
      complete,
    };
    told = found.length;
    over = complete;
    try {
      await send(session, {
        method: "PATCH",
        headers: { ...auth, "Content-Type": "application/trickle-ice-sdpfrag", "If-Match": etag ?? "*" },
        body: fragment(local),
      });
    } catch {
      // A server that wants no candidates reaches us by the connectivity checks we send.
      over = true;
    }
  };
  return () => {
    if (!due) setTimeout(() => void patch(), TRICKLE_MS);
    due = true;
  };
}

/**
 * Ends the session, even while the page is closing. Errors are ignored: either the session is already gone, or the
 * server will time it out.
 */
async function end(session: string, auth: Record<string, string>, stalledMs?: number): Promise<void> {
  const url = new URL(session);
  if (stalledMs !== undefined) url.searchParams.set("stalled_ms", String(Math.round(stalledMs)));
  await send(url.href, { method: "DELETE", headers: auth, keepalive: true }).catch(() => undefined);
}

/** Throws a {@link Problem} unless the response is a success. */
export async function send(url: string, init: RequestInit): Promise<Response> {
  let answer: Response;
  try {
    answer = await fetch(url, { cache: "no-store", ...init });
  } catch {
    throw networkProblem();
  }
  if (!answer.ok) throw await problemOf(answer);
  return answer;
}

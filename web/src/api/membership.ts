/** The play tokens of a signed-in member of an audience. The whole page shares one per stream. */
import { call } from "./keystone";

/** A token is valid for four hours. */
export const RENEW_INTERVAL_MS = 3_600_000;

const tokens = new Map<string, { renewAt: number; token: Promise<string> }>();

export const requestToken = (stream: string): Promise<string> =>
  call("POST /v1/streams/{stream}/tokens:join", { path: { stream } }).then((issued) => issued.token);

export const hasJoined = (stream: string): boolean => tokens.has(stream);

export function join(stream: string): Promise<string> {
  const held = tokens.get(stream);
  if (held && held.renewAt > Date.now()) return held.token;
  const token = requestToken(stream);
  const entry = { renewAt: Date.now() + RENEW_INTERVAL_MS, token };
  tokens.set(stream, entry);
  token.catch(() => {
    entry.renewAt = 0;
  });
  return token;
}

/** Returns whether there was a token. */
export const leave = (stream: string): boolean => tokens.delete(stream);
export const leaveAll = (): void => tokens.clear();

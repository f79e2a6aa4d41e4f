/** The page's shared client, and control-api's calls with types from its OpenAPI document. */
import { API_BASE } from "../config";
import { useStore } from "../ui/store";
import { Client, type Who } from "./client";
import type { Calls, Stream } from "./schema";

export const client = new Client(API_BASE);

type Takes<Name extends keyof Calls> = Calls[Name]["takes"] & { signal?: AbortSignal; anonymous?: boolean };
interface AnyTakes {
  path?: Record<string, string>;
  query?: Record<string, unknown>;
  header?: Record<string, unknown>;
  body?: unknown;
  signal?: AbortSignal | null;
  anonymous?: boolean;
}

/** `call("GET /v1/streams/{stream}", { path: { stream } })` returns the response body, or throws a `Problem`. */
export async function call<Name extends keyof Calls>(
  name: Name,
  // Optional if the call has no required parameters.
  ...[takes = {}]: Partial<Calls[Name]["takes"]> extends Calls[Name]["takes"] ? [Takes<Name>?] : [Takes<Name>]
): Promise<Calls[Name]["answer"]> {
  const { path, query = {}, header = {}, body, signal = null, anonymous }: AnyTakes = takes;
  const [method = "", template = ""] = name.split(" ");
  const url = new URL(
    API_BASE + template.replace(/{(\w+)}/g, (_, part) => encodeURIComponent(path?.[part] ?? "")),
    location.href,
  );
  for (const [key, value] of Object.entries(query)) if (value != null) url.searchParams.set(key, String(value));
  const headers = new Headers(body === undefined ? {} : { "Content-Type": "application/json" });
  for (const [key, value] of Object.entries(header)) if (value != null) headers.set(key, String(value));
  const send = anonymous ? client.fetchAnonymously : client.fetch;
  const answer = await send(new Request(url, { method, headers, signal, body: JSON.stringify(body) }));
  return answer.status === 204 ? undefined : answer.json();
}

/** Saves a response as a download, under the server's file name if it gives one. */
export async function save(path: string, query: Record<string, string>, name: string): Promise<void> {
  const answer = await client.fetch(
    new Request(new URL(`${API_BASE}${path}?${new URLSearchParams(query)}`, location.href)),
  );
  const href = URL.createObjectURL(await answer.blob());
  const download = /filename="([^"]+)"/.exec(answer.headers.get("content-disposition") ?? "")?.[1] ?? name;
  Object.assign(document.createElement("a"), { href, download }).click();
  URL.revokeObjectURL(href);
}

export const isAdmin = (): boolean => client.who.phase === "in" && client.who.user.role === "admin";

/** Whether the user is the stream's owner or an administrator. */
export const owns = (stream: Stream | undefined): boolean =>
  isAdmin() || (client.who.phase === "in" && client.who.user.id === stream?.owner);

/** Also true for managers. Other users see only what anonymous viewers do. */
export const manages = (stream: Stream | undefined): boolean => Boolean(stream?.can_manage) || owns(stream);

/** Who is signed in, kept current. */
export function useWho(): Who {
  return useStore(client.subscribe, () => client.who);
}

/** Whether the last request reached control-api. */
export function useReached(): boolean {
  return useStore(client.subscribe, () => client.reached);
}

/** The lifetime of a token for one start of this page's player or publisher. */
const TOKEN_SECONDS = 120;
/** HLS sends its token with every playlist request. */
const HLS_TOKEN_SECONDS = 4 * 3600;

/**
 * A short-lived, single-use token for one of the user's streams.
 *
 * With `often`, as for HLS, it is reusable and lasts hours. A `preview` token also lasts hours; its session does not
 * count as a viewer, and ends when the token expires.
 */
export async function tokenFor(
  stream: string,
  action: "publish" | "play",
  often = false,
  preview = false,
): Promise<string> {
  const body = {
    action,
    ttl_seconds: often || preview ? HLS_TOKEN_SECONDS : TOKEN_SECONDS,
    single_use: !often,
    ...(preview && { preview }),
  };
  return (await call("POST /v1/streams/{stream}/tokens", { path: { stream }, body })).token;
}

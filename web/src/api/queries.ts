/**
 * The pages' queries. Keys start with the resource type, so that an event can invalidate them by prefix (`news.ts`).
 */
import { infiniteQueryOptions, keepPreviousData, QueryClient, queryOptions } from "@tanstack/preact-query";
import { Problem } from "../../rtc/src/problem";
import { statusToken } from "../play/given";
import { call, client, manages } from "./keystone";
import { hasJoined, join, leave, leaveAll } from "./membership";
import type { Stream } from "./schema";

/** Polling intervals for data that can change without an event. */
export const SOON_MS = 5_000;
export const LATER_MS = 20_000;

/** Only transient errors are retried. */
function isTransient(problem: unknown): boolean {
  return problem instanceof Problem && (problem.status === 0 || problem.status >= 500 || problem.status === 429);
}

export const queries = new QueryClient({
  defaultOptions: {
    queries: {
      // A cluster on this machine is reachable even while the browser reports being offline.
      networkMode: "always",
      staleTime: 2_000,
      retry: (tries, problem) => tries < 2 && isTransient(problem),
      retryDelay: (tries, problem) =>
        ((problem instanceof Problem && problem.retryAfter) || 2 ** tries) * 1000 * (1 + Math.random()),
    },
    mutations: { networkMode: "always" },
  },
});

/** Cached results depend on who is signed in. */
let seenBy: string | undefined;
client.subscribe(() => {
  const who = client.who.phase === "in" ? client.who.user.id : client.who.phase;
  if (seenBy !== undefined && seenBy !== who && seenBy !== "starting") {
    queries.clear();
    leaveAll();
  }
  seenBy = who;
});

/** A paginated list. `read` fetches the page at a cursor. */
export const paged = <Page extends { next_cursor?: string | null | undefined }>(
  queryKey: string[],
  read: (cursor: string | undefined, signal: AbortSignal) => Promise<Page>,
  refetchInterval: number | false = false,
) =>
  infiniteQueryOptions({
    queryKey,
    queryFn: ({ pageParam, signal }) => read(pageParam, signal),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (last) => last.next_cursor ?? undefined,
    refetchInterval,
  });

export type Sort = "viewers" | "newest";

/** Live public streams that have all words of `search`. */
export const directory = (search: string, sort: Sort) =>
  queryOptions({
    queryKey: ["streams", "live", search, sort],
    queryFn: ({ signal }) => call("GET /v1/streams", { query: { limit: 100, sort, q: search || undefined }, signal }),
    // Keep the previous results until the new ones arrive.
    placeholderData: keepPreviousData,
    refetchInterval: SOON_MS,
  });

const streamsOf = (owner: "me" | "all") =>
  paged(
    ["streams", owner],
    (cursor, signal) => call("GET /v1/streams", { query: { owner, limit: 100, cursor }, signal }),
    LATER_MS,
  );

export const ownStreams = streamsOf("me");
export const allStreams = streamsOf("all");

/**
 * `who` is part of the key, because a private stream is visible to its owner and through a link with a play `token`.
 */
export const stream = (id: string, who: string, interval: (stream: Stream | undefined) => number = () => SOON_MS) =>
  queryOptions({
    queryKey: ["stream", id, who],
    queryFn: ({ signal }): Promise<Stream> =>
      asViewer(id, who, (token, anonymous) =>
        call("GET /v1/streams/{stream}", { path: { stream: id }, query: { token }, signal, anonymous }),
      ),
    // After a refusal it is read again only for another user.
    refetchInterval: ({ state }) => !isDenied(state.error) && interval(state.data),
  });

export const isDenied = (problem: unknown): boolean =>
  problem instanceof Problem && [403, 404].includes(problem.status);

/** Whether the stream has an audience that the reader is not, or not yet, known to be in. */
export const needsAudience = (problem: unknown): boolean =>
  problem instanceof Problem && ["sign-in-needed", "not-in-audience"].includes(problem.code);

/**
 * Reads a stream or one of its resources.
 *
 * Once the stream is cached, a user who does not manage it reads without the access token, because renewing a sign-in
 * costs a database transaction. If that is refused, the stream's audience may have changed, so the account is tried.
 */
export async function asViewer<T>(
  stream: string,
  who: string,
  read: (token: string | undefined, anonymous: boolean) => Promise<T>,
): Promise<T> {
  const known = queries.getQueryData<Stream>(["stream", stream, who]);
  const given = await statusToken(stream);
  if (known === undefined || manages(known)) return read(given, false);
  try {
    const isMember = who !== "" && (known.visibility === "private" || hasJoined(stream));
    return await read(given ?? (isMember ? await join(stream) : undefined), true);
  } catch (problem) {
    if (who === "" || !isDenied(problem)) throw problem;
    leave(stream);
    return read(given, false);
  }
}

/** A streamer's page. */
export const streamer = (handle: string) =>
  queryOptions({
    queryKey: ["streams", "of", handle],
    queryFn: ({ signal }) => call("GET /v1/streamers/{handle}", { path: { handle }, signal }),
    refetchInterval: SOON_MS,
  });

export const registration = queryOptions({
  queryKey: ["registration"],
  queryFn: ({ signal }) => call("GET /v1/auth/register", { signal }),
  staleTime: Number.POSITIVE_INFINITY,
});

/** What the pages ask of control-api, by name. Keys begin with what the thing is, so that news of it can void all of them (`news.ts`). */
import { infiniteQueryOptions, keepPreviousData, QueryClient, queryOptions } from "@tanstack/preact-query";
import { Problem } from "../../rtc/src/problem";
import { statusToken } from "../play/given";
import { call, client, manages } from "./keystone";
import type { Role, Stream } from "./schema";

/** Lists of what changes by itself are looked at again this often even without news. */
const SOON_MS = 5_000;
const LATER_MS = 20_000;
const HEALTH_INTERVAL_MS = 3_000;

/** Tried again: what may pass by itself. */
function passing(problem: unknown): boolean {
  return problem instanceof Problem && (problem.status === 0 || problem.status >= 500 || problem.status === 429);
}

export const queries = new QueryClient({
  defaultOptions: {
    queries: {
      // The browser's own idea of being online knows nothing of a cluster on this machine.
      networkMode: "always",
      staleTime: 2_000,
      retry: (tries, problem) => tries < 2 && passing(problem),
      retryDelay: (tries, problem) =>
        ((problem instanceof Problem && problem.retryAfter) || 2 ** tries) * 1000 * (1 + Math.random()),
    },
    mutations: { networkMode: "always" },
  },
});

/** Whoever signs in or out sees other things. */
let seenBy: string | undefined;
client.subscribe(() => {
  const who = client.who.phase === "in" ? client.who.user.id : client.who.phase;
  if (seenBy !== undefined && seenBy !== who && seenBy !== "starting") queries.clear();
  seenBy = who;
});

/** A list that comes in pages; `read` asks for the one at a cursor. */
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
    // What was found before stays until something else is.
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

/** `who` is part of the question: a private stream is there for its owner, and for whoever came by a link with a `token` that plays it. */
export const stream = (id: string, who: string, interval: (stream: Stream | undefined) => number = () => SOON_MS) =>
  queryOptions({
    queryKey: ["stream", id, who],
    queryFn: async ({ signal }): Promise<Stream> => {
      const query = { token: await statusToken(id) };
      return call("GET /v1/streams/{stream}", { path: { stream: id }, query, signal, anonymous: isViewer(id, who) });
    },
    // After a 404 it is read again only for another user.
    refetchInterval: ({ state }) =>
      state.error instanceof Problem && state.error.status === 404 ? false : interval(state.data),
  });

/** A mere viewer polls anonymously, because renewing a sign-in costs the database a transaction. */
function isViewer(stream: string, who: string): boolean {
  const known = queries.getQueryData<Stream>(["stream", stream, who]);
  return known !== undefined && !manages(known.owner);
}

/** A streamer's page. */
export const streamer = (handle: string) =>
  queryOptions({
    queryKey: ["streams", "of", handle],
    queryFn: ({ signal }) => call("GET /v1/streamers/{handle}", { path: { handle }, signal }),
    refetchInterval: SOON_MS,
  });

export const ownHandle = queryOptions({
  queryKey: ["handle"],
  queryFn: ({ signal }) => call("GET /v1/auth/handle", { signal }),
});

export const ingest = (stream: string) =>
  queryOptions({
    queryKey: ["ingest", stream],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/ingest", { path: { stream }, signal }),
  });

/** Of the encoder that is on air: another session starts with no figures. */
export const health = ({ id, live }: Stream) =>
  queryOptions({
    queryKey: ["health", id, live?.session],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/health", { path: { stream: id }, signal }),
    refetchInterval: HEALTH_INTERVAL_MS,
  });

export const streamKeys = (stream: string) =>
  queryOptions({
    queryKey: ["keys", stream],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/keys", { path: { stream }, signal }),
    refetchInterval: LATER_MS,
  });

export const outputs = (stream: string) =>
  queryOptions({
    queryKey: ["outputs", stream],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/outputs", { path: { stream }, signal }),
    refetchInterval: SOON_MS,
  });

export const tokens = (stream: string) =>
  queryOptions({
    queryKey: ["tokens", stream],
    queryFn: ({ signal }) =>
      call("GET /v1/streams/{stream}/tokens", { path: { stream }, query: { limit: 200 }, signal }),
  });

export const viewers = (stream: string) =>
  queryOptions({
    queryKey: ["sessions", stream],
    // The streamer first: among the newest of many sessions theirs would be missing.
    queryFn: async ({ signal }) => {
      const of = (role: Role) =>
        call("GET /v1/streams/{stream}/sessions", { path: { stream }, query: { role, limit: 200 }, signal });
      const [publishers, players] = await Promise.all([of("publish"), of("play")]);
      return { ...players, items: [...publishers.items, ...players.items] };
    },
    refetchInterval: LATER_MS,
  });

export const sessionsOn = (node: string) =>
  queryOptions({
    queryKey: ["sessions", "on", node],
    queryFn: ({ signal }) => call("GET /v1/sessions", { query: { node, limit: 200 }, signal }),
    refetchInterval: LATER_MS,
  });

export const broadcasts = (stream: string) =>
  paged(["broadcasts", stream], (cursor, signal) =>
    call("GET /v1/streams/{stream}/broadcasts", { path: { stream }, query: { limit: 20, cursor }, signal }),
  );

/** `who` as with [`stream`]. */
export const recordings = (stream: string, who: string) =>
  paged(
    ["recordings", stream, who],
    async (cursor, signal) => {
      const token = await statusToken(stream);
      return call("GET /v1/streams/{stream}/recordings", {
        path: { stream },
        query: { limit: 24, cursor, token },
        signal,
        anonymous: isViewer(stream, who),
      });
    },
    SOON_MS,
  );

export const recording = (stream: string, id: string, who: string) =>
  queryOptions({
    queryKey: ["recordings", stream, who, id],
    queryFn: async ({ signal }) => {
      const token = await statusToken(stream);
      const path = { stream, recording: id };
      return call("GET /v1/streams/{stream}/recordings/{recording}", {
        path,
        query: { token },
        signal,
        anonymous: isViewer(stream, who),
      });
    },
    refetchInterval: ({ state }) => ["recording", "saving"].includes(state.data?.state ?? "") && SOON_MS,
  });

/** Of every stream, the latest first. */
export const allBroadcasts = paged(["broadcasts"], (cursor, signal) =>
  call("GET /v1/broadcasts", { query: { limit: 20, cursor }, signal }),
);

/** Viewers and bitrates of all streams together, a point every 5 min. */
export const lastDay = queryOptions({
  queryKey: ["history"],
  queryFn: ({ signal }) => call("GET /v1/history", { signal }),
  refetchInterval: 60_000,
});

/** Viewers and bitrates; `from` and `to` are RFC 3339. A span that goes on has no `to` and is looked at again. */
export const history = (stream: string, from: string, to?: string) =>
  queryOptions({
    queryKey: ["history", stream, from, to],
    queryFn: ({ signal }) =>
      call("GET /v1/streams/{stream}/history", { path: { stream }, query: { from, to }, signal }),
    refetchInterval: to === undefined ? 10_000 : false,
  });

/** A broadcast's time, RFC 3339. One that is live has no `to`. */
interface During {
  from: string;
  to?: string;
}

export const viewSummary = (stream: string, during: During) =>
  queryOptions({
    queryKey: ["views", stream, during],
    queryFn: ({ signal }) =>
      call("GET /v1/streams/{stream}/views/summary", { path: { stream }, query: { ...during }, signal }),
    // A view is listed some seconds after its end.
    refetchInterval: LATER_MS,
  });

export const views = (stream: string, during: During) =>
  paged(
    ["views", "list", stream, during.from, during.to ?? ""],
    (cursor, signal) =>
      call("GET /v1/streams/{stream}/views", { path: { stream }, query: { ...during, limit: 50, cursor }, signal }),
    LATER_MS,
  );

export const route = (stream: string) =>
  queryOptions({
    queryKey: ["route", stream],
    queryFn: ({ signal }) =>
      call("GET /v1/streams/{stream}/route", { path: { stream }, query: { explain: 1 }, signal }),
    refetchInterval: SOON_MS,
  });

export const nodes = queryOptions({
  queryKey: ["nodes"],
  queryFn: ({ signal }) => call("GET /v1/nodes", { signal }),
  refetchInterval: SOON_MS,
});

/** With its drain, which moves by the second. */
export const node = (id: string) =>
  queryOptions({
    queryKey: ["nodes", id],
    queryFn: ({ signal }) => call("GET /v1/nodes/{node}", { path: { node: id }, signal }),
    refetchInterval: ({ state }) => (state.data?.drain ? 1_000 : SOON_MS),
  });

export const totals = queryOptions({
  queryKey: ["totals"],
  queryFn: ({ signal }) => call("GET /v1/cluster", { signal }),
  refetchInterval: SOON_MS,
});

export const edges = queryOptions({
  queryKey: ["edges"],
  queryFn: ({ signal }) => call("GET /v1/edges", { signal }),
  refetchInterval: SOON_MS,
});

export const controls = queryOptions({
  queryKey: ["controls"],
  queryFn: ({ signal }) => call("GET /v1/controls", { signal }),
  refetchInterval: SOON_MS,
});

export const registration = queryOptions({
  queryKey: ["registration"],
  queryFn: ({ signal }) => call("GET /v1/auth/register", { signal }),
  staleTime: Number.POSITIVE_INFINITY,
});

export const signIns = paged(["sign-ins"], (cursor, signal) =>
  call("GET /v1/auth/sign-ins", { query: { limit: 20, cursor }, signal }),
);

/** How many of them wait changes by itself. */
export const webhooks = queryOptions({
  queryKey: ["webhooks"],
  queryFn: ({ signal }) => call("GET /v1/webhooks", { signal }),
  refetchInterval: SOON_MS,
});

export const deliveries = (webhook: string) =>
  paged(
    ["webhooks", webhook],
    (cursor, signal) =>
      call("GET /v1/webhooks/{webhook}/deliveries", { path: { webhook }, query: { limit: 20, cursor }, signal }),
    2_000,
  );

export const apiKeys = queryOptions({
  queryKey: ["api-keys"],
  queryFn: ({ signal }) => call("GET /v1/auth/api-keys", { signal }),
});

export const users = paged(["users"], (cursor, signal) =>
  call("GET /v1/users", { query: { limit: 50, cursor }, signal }),
);

export const audit = (search: string) =>
  paged(["audit", search], (cursor, signal) =>
    call("GET /v1/audit", { query: { limit: 50, cursor, q: search || undefined }, signal }),
  );

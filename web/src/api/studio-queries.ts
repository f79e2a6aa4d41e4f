/** Queries of the account and stream pages, which viewers do not load. */
import { queryOptions } from "@tanstack/preact-query";
import { call } from "./keystone";
import { LATER_MS, paged, SOON_MS } from "./queries";
import type { Role, Stream } from "./schema";

const HEALTH_INTERVAL_MS = 3_000;

export const ownHandle = queryOptions({
  queryKey: ["handle"],
  queryFn: ({ signal }) => call("GET /v1/auth/handle", { signal }),
});

export const ingest = (stream: string) =>
  queryOptions({
    queryKey: ["ingest", stream],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/ingest", { path: { stream }, signal }),
  });

/** The health of the live encoder. The key includes its session, so that a new one does not show the old figures. */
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
    // The publisher is fetched separately, because it would be missing from the newest of many sessions.
    queryFn: async ({ signal }) => {
      const of = (role: Role) =>
        call("GET /v1/streams/{stream}/sessions", { path: { stream }, query: { role, limit: 200 }, signal });
      const [publishers, players] = await Promise.all([of("publish"), of("play")]);
      return { ...players, items: [...publishers.items, ...players.items] };
    },
    refetchInterval: LATER_MS,
  });

export const broadcasts = (stream: string) =>
  paged(["broadcasts", stream], (cursor, signal) =>
    call("GET /v1/streams/{stream}/broadcasts", { path: { stream }, query: { limit: 20, cursor }, signal }),
  );

/** Viewers and bitrates. `from` and `to` are RFC 3339. An open range has no `to`, and is polled. */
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

export const signIns = paged(["sign-ins"], (cursor, signal) =>
  call("GET /v1/auth/sign-ins", { query: { limit: 20, cursor }, signal }),
);

export const apiKeys = queryOptions({
  queryKey: ["api-keys"],
  queryFn: ({ signal }) => call("GET /v1/auth/api-keys", { signal }),
});

/** Queries of the administrators' pages, which viewers do not load. */
import { queryOptions } from "@tanstack/preact-query";
import { call } from "./keystone";
import { LATER_MS, paged, SOON_MS } from "./queries";

export const sessionsOn = (node: string) =>
  queryOptions({
    queryKey: ["sessions", "on", node],
    queryFn: ({ signal }) => call("GET /v1/sessions", { query: { node, limit: 200 }, signal }),
    refetchInterval: LATER_MS,
  });

/** Broadcasts of all streams, newest first. */
export const allBroadcasts = paged(["broadcasts"], (cursor, signal) =>
  call("GET /v1/broadcasts", { query: { limit: 20, cursor }, signal }),
);

/** Viewers and bitrates of all streams together, a point every 5 min. */
export const lastDay = queryOptions({
  queryKey: ["history"],
  queryFn: ({ signal }) => call("GET /v1/history", { signal }),
  refetchInterval: 60_000,
});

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

/** Includes the progress of its drain, which changes every second. */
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

/** Polled, because the number of pending events changes. */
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

export const users = paged(["users"], (cursor, signal) =>
  call("GET /v1/users", { query: { limit: 50, cursor }, signal }),
);

export const audit = (search: string) =>
  paged(["audit", search], (cursor, signal) =>
    call("GET /v1/audit", { query: { limit: 50, cursor, q: search || undefined }, signal }),
  );

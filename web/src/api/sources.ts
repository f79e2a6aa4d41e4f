/** Queries about sources. They are not in `queries.ts`, which the watch page loads. */
import { queryOptions } from "@tanstack/preact-query";
import { Problem } from "../../rtc/src/problem";
import { call } from "./keystone";
import { paged } from "./queries";

const SOURCE_INTERVAL_MS = 2_000;
const RECORDINGS_INTERVAL_MS = 5_000;

/** `null` if the stream has none. */
export const source = (stream: string) =>
  queryOptions({
    queryKey: ["stream", stream, "source"],
    queryFn: ({ signal }) =>
      call("GET /v1/streams/{stream}/source", { path: { stream }, signal }).catch((problem: unknown) => {
        if (problem instanceof Problem && problem.status === 404) return null;
        throw problem;
      }),
    refetchInterval: ({ state }) => state.data !== null && SOURCE_INTERVAL_MS,
  });

/** Of all the user's streams. */
export const ownRecordings = paged(
  ["recordings", "own"],
  (cursor, signal) => call("GET /v1/recordings", { query: { limit: 50, cursor }, signal }),
  RECORDINGS_INTERVAL_MS,
);

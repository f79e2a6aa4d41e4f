/** Queries about sources. They are not in `queries.ts`, which the watch page loads. */
import { queryOptions } from "@tanstack/preact-query";
import { Problem } from "../../rtc/src/problem";
import { API_BASE } from "../config";
import { call, client, tokenFor } from "./keystone";
import { paged } from "./queries";
import type { SourceImport } from "./schema";

const SOURCE_INTERVAL_MS = 2_000;
const LIST_INTERVAL_MS = 5_000;
/** A preview token lasts four hours. */
const TOKEN_INTERVAL_MS = 30 * 60_000;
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

export const ownSources = paged(
  ["streams", "sources"],
  (cursor, signal) => call("GET /v1/sources", { query: { limit: 200, cursor }, signal }),
  LIST_INTERVAL_MS,
);

/** One token for a stream's thumbnails and its tile on the wall. Neither counts as a viewer. */
export const previewToken = (stream: string) =>
  queryOptions({
    queryKey: ["preview-token", stream],
    queryFn: () => tokenFor(stream, "play", true, true),
    staleTime: TOKEN_INTERVAL_MS,
    gcTime: TOKEN_INTERVAL_MS,
    refetchInterval: ({ state }) => (state.error ? LIST_INTERVAL_MS : TOKEN_INTERVAL_MS),
  });

/** The file is sent unchanged, because control-api detects its encoding. */
export async function importCameras(
  body: ArrayBuffer,
  query: { dry_run: boolean; rename?: boolean; retention_days?: number },
): Promise<SourceImport> {
  const url = new URL(`${API_BASE}/v1/sources:import`, location.href);
  for (const [name, value] of Object.entries(query)) if (value) url.searchParams.set(name, String(value));
  return (
    await client.fetch(new Request(url, { method: "POST", headers: { "Content-Type": "text/csv" }, body }))
  ).json();
}

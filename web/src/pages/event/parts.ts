/** Treats an event's recordings as one continuous video. Positions are in milliseconds, and leave out the breaks. */
import { queryOptions } from "@tanstack/preact-query";
import { call } from "../../api/keystone";
import { asViewer, SOON_MS } from "../../api/queries";
import type { Recording } from "../../api/schema";
import { BREAK_MAX_S } from "../../play/recorded";

/** Oldest first. */
export type Parts = readonly [Recording, ...Recording[]];

export const isUnfinished = ({ state }: Recording): boolean => state === "recording" || state === "saving";

export const partsQuery = (stream: string, recording: string, who: string) =>
  queryOptions({
    queryKey: ["recordings", stream, who, recording, "parts"],
    queryFn: async ({ signal }) => {
      const path = { stream, recording };
      const page = await asViewer(stream, who, (token, anonymous) =>
        call("GET /v1/streams/{stream}/recordings/{recording}/parts", { path, query: { token }, signal, anonymous }),
      );
      return page.items;
    },
    refetchInterval: ({ state }) => Boolean(state.data?.some(isUnfinished)) && SOON_MS,
  });

export const lengthOf = (parts: readonly Recording[]): number => parts.reduce((sum, part) => sum + part.duration_ms, 0);
export const offsetOf = (parts: readonly Recording[], part: Recording): number =>
  lengthOf(parts.slice(0, parts.indexOf(part)));
export const startOf = (part: Recording): string => part.media_from ?? part.started_at;
export const endOf = (part: Recording): string =>
  part.media_to ?? new Date(Date.parse(startOf(part)) + (part.trim?.from_ms ?? 0) + part.duration_ms).toISOString();

export interface Place {
  part: Recording;
  ms: number;
}

/** Between two recordings, a start belongs to the later one and an end to the earlier. */
export function locate(parts: Parts, ms: number, side: "start" | "end" = "start"): Place {
  const inside = side === "start" ? ms : ms - 1;
  const part = parts.findLast((each) => offsetOf(parts, each) <= inside) ?? parts[0];
  return { part, ms: Math.min(ms - offsetOf(parts, part), part.duration_ms) };
}

/** The recording with which the event of `running` began. */
export function firstPart(newestFirst: readonly Recording[], running: Recording): Recording {
  let first = running;
  for (const part of newestFirst) {
    const start = Date.parse(startOf(first));
    const isEarlier = part.media_from && Date.parse(part.media_from) < start;
    if (isEarlier && start - Date.parse(endOf(part)) <= 1000 * BREAK_MAX_S) first = part;
  }
  return first;
}

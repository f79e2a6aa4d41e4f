/** The home page's scheduled streams, and those whose audience includes the user. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { call, useWho } from "../../api/keystone";
import type { Stream } from "../../api/schema";
import { Cards } from "../../ui/card";

const REFRESH_INTERVAL_MS = 20_000;

export function useSchedule(): Record<"live" | "upcoming" | "replays", Stream[]> {
  const { phase } = useWho();
  const { data } = useQuery({
    queryKey: ["streams", "schedule", phase],
    queryFn: ({ signal }) => call("GET /v1/schedule", { signal }),
    enabled: phase !== "starting",
    refetchInterval: REFRESH_INTERVAL_MS,
  });
  const all = data?.items ?? [];
  const isUpcoming = ({ replay, starts_at }: Stream) => !replay || Date.parse(starts_at ?? "") > Date.now();
  return {
    live: all.filter(({ live, visibility }) => live && visibility !== "public"),
    upcoming: all.filter((stream) => !stream.live && isUpcoming(stream)),
    replays: all.filter(({ live, replay }) => !live && replay).map((stream) => ({ ...stream, starts_at: null })),
  };
}

export function Section({ title, streams }: { title: string; streams: Stream[] }): JSX.Element | null {
  if (streams.length === 0) return null;
  return (
    <section class="stack schedule">
      <h2>{title}</h2>
      <Cards streams={streams} />
    </section>
  );
}

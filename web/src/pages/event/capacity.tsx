/** Tells a manager whether the cluster can carry the expected audience. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { call } from "../../api/keystone";
import type { Stream } from "../../api/schema";
import { number } from "../../text/language";
import { limitTexts } from "../../text/limits";
import { Note, Refusal } from "../../ui/notice";

const REFRESH_INTERVAL_MS = 30_000;
const SHOWN = {
  fits: { tone: "good", room: "viewers_now" },
  needs_edges: { tone: "warn", room: "viewers_now" },
  too_large: { tone: "bad", room: "viewers_scaled" },
  over_limit: { tone: "bad", room: "viewer_limit" },
} as const;

export function Capacity({ stream, expected }: { stream: Stream; expected: number }): JSX.Element {
  const { data, error } = useQuery({
    queryKey: ["capacity", stream.id, stream.updated_at],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/capacity", { path: { stream: stream.id }, signal }),
    refetchInterval: REFRESH_INTERVAL_MS,
  });
  if (!data?.verdict) return <Refusal problem={error ?? undefined} />;
  const { tone, room } = SHOWN[data.verdict];
  return (
    <Note tone={tone}>
      {limitTexts.verdicts[data.verdict](number(expected), number(data[room] ?? 0))}{" "}
      {!data.measured && data.verdict !== "over_limit" && limitTexts.assumed}
    </Note>
  );
}

/**
 * Loads a range of a stream's timeline, for the timeline panel and the retention page, and lists its gaps.
 * Only the stream's managers get the reasons for the gaps.
 */
import { keepPreviousData, type UseQueryResult, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { call } from "../../api/keystone";
import type { Timeline } from "../../api/schema";
import { clockTime } from "../../play/clock";
import { type Range, type Recorded, rangeQuery, recordedOf, unixTime } from "../../play/recorded";
import { timeline as text } from "../../text/timeline";
import { between, span } from "../../ui/time";
import "../../styles/timeline.css";

const REFRESH_INTERVAL_MS = 30_000;
const GAPS_SHOWN_MAX = 50;

/**
 * Only the current range is kept in memory. It is requested no earlier than `notBefore`, a time of `performance.now()`,
 * so that the playlists of a seek load first.
 */
export function useListing(
  stream: string,
  range: Range,
  token?: string,
  notBefore = 0,
): UseQueryResult<Recorded & Pick<Timeline, "gaps" | "oldest">> {
  return useQuery({
    queryKey: ["timeline", stream, range],
    queryFn: async ({ signal }) => {
      const waitMs = notBefore - performance.now();
      if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
      const query = { ...rangeQuery(range), token };
      const listed = await call("GET /v1/streams/{stream}/timeline", { path: { stream }, query, signal });
      return { ...listed, ...recordedOf(listed) };
    },
    placeholderData: keepPreviousData,
    gcTime: 0,
    refetchInterval: ({ state }) => range.to > (state.data?.now() ?? 0) && REFRESH_INTERVAL_MS,
  });
}

export function Gaps({
  gaps,
  summary,
}: {
  gaps: Timeline["gaps"];
  summary: (count: number) => string;
}): JSX.Element | null {
  if (gaps.length === 0) return null;
  return (
    <details class="gaps">
      <summary>{summary(gaps.length)}</summary>
      <ul>
        {gaps
          .slice(-GAPS_SHOWN_MAX)
          .reverse()
          .map(({ from, to, reason }) => (
            <li key={from}>
              {clockTime(unixTime(from))} · {span(between(from, to))}{" "}
              <span class="soft">{reason && text.reasons[reason]}</span>
            </li>
          ))}
      </ul>
      {gaps.length > GAPS_SHOWN_MAX && <p class="soft">{text.newestOnly(GAPS_SHOWN_MAX)}</p>}
    </details>
  );
}

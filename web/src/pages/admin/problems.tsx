/** What needs an administrator: the list that `keystone status` and `doctor` show too. */
import { queryOptions, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import type { ClusterProblem } from "../../api/schema";
import { admin } from "../../text/admin";
import { Help } from "../../ui/help";
import { Note, Refusal, words } from "../../ui/notice";
import { State, Waiting } from "../../ui/parts";
import "../../styles/problems.css";

const REFRESH_INTERVAL_MS = 10_000;
/** Until the reader asks for all. */
const SHOWN_MAX = 8;
/** Codes that are shown as warnings rather than errors, because nothing is lost yet. */
const WARNINGS = ["standby_lost", "disk_filling", "expiry_paused", "clock_wrong", "traffic_low"];

export const problemsQuery = queryOptions({
  queryKey: ["problems"],
  queryFn: ({ signal }) => call("GET /v1/problems", { signal }),
  refetchInterval: REFRESH_INTERVAL_MS,
});

export function Problems(): JSX.Element {
  const text = admin.problems;
  const { data, error, refetch } = useQuery(problemsQuery);
  const [showsAll, setShowsAll] = useState(false);
  if (error) return <Refusal problem={error} again={() => void refetch()} />;
  if (!data) return <Waiting rows={1} />;
  const { items } = data;
  if (items.length === 0) return <Note tone="good">{text.none}</Note>;
  return (
    <section class="panel problems">
      <div class="head-row">
        <h2 aria-live="polite">{text.count(items.length)}</h2>
        <Help href="/docs/operations.html#problems" />
      </div>
      <ul class="plain">
        {(showsAll ? items : items.slice(0, SHOWN_MAX)).map((problem) => (
          <Row key={`${problem.code} ${problem.subject}`} {...problem} />
        ))}
      </ul>
      {items.length > SHOWN_MAX && (
        <div class="actions">
          <button type="button" onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? text.fewer : text.all}
          </button>
        </div>
      )}
    </section>
  );
}

function Row({ code, subject, stream, title, detail, remedy }: ClusterProblem): JSX.Element {
  return (
    <li>
      <p class="inline">
        <ProblemTag code={code} />
        {stream && <a href={`/streams/${stream}`}>{title}</a>}
        {code === "node_not_up" && <a href={`/admin/nodes/${subject}`}>{subject}</a>}
      </p>
      <p class="soft" lang="en">
        {words(detail)}{" "}
        {remedy &&
          words(remedy)
            .split("`")
            .map((piece, index) => (index % 2 ? <code key={piece}>{piece}</code> : piece))}
      </p>
    </li>
  );
}

/** A newer server may know more codes than this page. */
export function ProblemTag({ code }: { code: string }): JSX.Element {
  const names: Record<string, string> = admin.problems.names;
  return <State is={names[code] ?? code.replaceAll("_", " ")} tone={WARNINGS.includes(code) ? "warn" : "bad"} />;
}

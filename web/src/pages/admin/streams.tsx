/** Every stream of the cluster, live ones first. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { allStreams } from "../../api/queries";
import type { ClusterProblem, Stream } from "../../api/schema";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { number } from "../../text/language";
import { type Columns, Listing, type Sorts } from "../../ui/listing";
import { Empty, State, StreamLamp, Ticking, VisibilityTag } from "../../ui/parts";
import { ago } from "../../ui/time";
import { protocolName } from "../../ui/words";
import { ProblemTag, problemsQuery } from "./problems";

const COLUMNS = {
  stream: ({ id, title, visibility }) => (
    <>
      <a href={`/admin/streams/${id}`}>{title}</a> <VisibilityTag of={visibility} />
    </>
  ),
  now: (stream) => <Now stream={stream} />,
  owner: ({ owner_name, owner_disabled }) => (
    <>
      {owner_name} {owner_disabled && <State is={admin.users.disabled} tone="bad" />}
    </>
  ),
  viewers: ({ live }) => (live ? number(live.viewers) : "–"),
  node: ({ live }) => (live ? <a href={`/admin/nodes/${live.node}`}>{live.node}</a> : "–"),
  protocol: ({ live }) => (live ? protocolName(live.protocol) : "–"),
  created: ({ created_at }) => <Ticking text={() => ago(created_at)} />,
} satisfies Columns<Stream>;

const SORTS: Sorts<Stream, keyof typeof COLUMNS> = {
  stream: ({ title }) => title,
  owner: ({ owner_name }) => owner_name,
  now: ({ live, reconnecting }) => (live || reconnecting ? 1 : 0),
  viewers: ({ live }) => live?.viewers ?? -1,
  node: ({ live }) => live?.node ?? "",
  created: ({ created_at }) => Date.parse(created_at),
};

/** Red means a fault here, so a healthy broadcast is green. */
function Now({ stream, problems = [] }: { stream: Stream; problems?: ClusterProblem[] | undefined }): JSX.Element {
  const isOnAir = stream.live && !stream.live.stalled && !stream.rehearsal;
  return (
    <span class="inline">
      {isOnAir ? <State is={common.live} tone="good" /> : <StreamLamp of={stream} />}
      {problems.map(
        (problem) =>
          problem.stream === stream.id && <ProblemTag key={`${problem.code} ${problem.subject}`} code={problem.code} />,
      )}
    </span>
  );
}

export function AllStreams(): JSX.Element {
  const problems = useQuery(problemsQuery).data?.items;
  return (
    <Listing
      label={admin.tabs.streams}
      text={admin.streamList}
      query={useInfiniteQuery(allStreams)}
      columns={{ ...COLUMNS, now: (stream: Stream) => <Now stream={stream} problems={problems} /> }}
      textOf={({ id, title, owner_name }) => `${id} ${title} ${owner_name}`}
      sorts={SORTS}
      sortedBy="now"
      empty={
        <Empty icon="live" title={admin.streamList.none}>
          <p>{admin.streamList.noneYet}</p>
        </Empty>
      }
    />
  );
}

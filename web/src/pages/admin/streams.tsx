/** Every stream of the cluster, live ones first. */
import { useInfiniteQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { allStreams } from "../../api/queries";
import type { Stream } from "../../api/schema";
import { admin } from "../../text/admin";
import { number } from "../../text/language";
import { type Columns, Listing, type Sorts } from "../../ui/listing";
import { Empty, State, StreamLamp, Ticking, VisibilityTag } from "../../ui/parts";
import { ago } from "../../ui/time";
import { protocolName } from "../../ui/words";

const COLUMNS = {
  stream: ({ id, title, visibility }) => (
    <>
      <a href={`/admin/streams/${id}`}>{title}</a> <VisibilityTag of={visibility} />
    </>
  ),
  owner: ({ owner_name, owner_disabled }) => (
    <>
      {owner_name} {owner_disabled && <State is={admin.users.disabled} tone="bad" />}
    </>
  ),
  now: (stream) => <StreamLamp of={stream} />,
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

export function AllStreams(): JSX.Element {
  return (
    <Listing
      label={admin.tabs.streams}
      text={admin.streamList}
      query={useInfiniteQuery(allStreams)}
      columns={COLUMNS}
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

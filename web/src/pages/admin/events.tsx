/** Live cluster events, and past broadcasts. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { allBroadcasts } from "../../api/admin-queries";
import { useWho } from "../../api/keystone";
import { type News, useHearing, useNews } from "../../api/news";
import { stream as streamQuery } from "../../api/queries";
import type { Broadcast } from "../../api/schema";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { number } from "../../text/language";
import { type Columns, Listing } from "../../ui/listing";
import { Note } from "../../ui/notice";
import { Empty, Lamp, State } from "../../ui/parts";
import { between, day, moment, span } from "../../ui/time";
import { protocolName } from "../../ui/words";
import { reasonName } from "../stream/history";
import type { Tone } from "./shares";

const TONES: Record<string, Tone> = { stream_live: "good", node_up: "good", node_down: "bad" };

/** A newer server may send codes that this page does not know. */
function nameOf(code: string): string {
  const known: Record<string, string> = { ...admin.events.names, ...admin.events.details };
  return known[code] ?? protocolName(code).replaceAll("_", " ");
}

const BROADCASTS = {
  stream: ({ stream, title }) => <a href={`/admin/streams/${stream}`}>{title}</a>,
  started: ({ started_at }) => day(started_at),
  duration: ({ started_at, ended_at }) => span(between(started_at, ended_at)),
  peak: ({ peak_viewers }) => number(peak_viewers),
  node: ({ node }) => <a href={`/admin/nodes/${node}`}>{node}</a>,
  ended: ({ ended_at, reason, rehearsal }) => {
    if (ended_at) return [rehearsal && common.rehearsal, reason && reasonName(reason)].filter(Boolean).join(" · ");
    return rehearsal ? <State is={common.rehearsal} tone="warn" /> : <Lamp on />;
  },
} satisfies Columns<Broadcast>;

/** The event stream has no backlog, so earlier starts and ends are taken from the recent broadcasts. Newest first. */
export function withHistory(received: readonly News[], broadcasts: readonly Broadcast[]): News[] {
  const stored = broadcasts.flatMap(({ stream, node, protocol, started_at, ended_at, reason }) => [
    ...(ended_at
      ? [{ name: "stream_ended", stream, node, at: Date.parse(ended_at), says: reason?.replaceAll("_", " ") ?? "" }]
      : []),
    { name: "stream_live", stream, node, at: Date.parse(started_at), says: protocol },
  ]);
  // Matched by count, because the browser's clock may differ from the server's.
  for (const { name, stream } of received) {
    const duplicate = stored.findIndex((event) => event.name === name && event.stream === stream);
    if (duplicate >= 0) stored.splice(duplicate, 1);
  }
  return [...received, ...stored.map((event, index) => ({ ...event, number: -index }))].sort((a, b) => b.at - a.at);
}

export function Events(): JSX.Element {
  const broadcasts = useInfiniteQuery(allBroadcasts);
  const recent = broadcasts.data?.pages[0]?.items ?? [];
  const news = withHistory(useNews(), recent);
  const hearing = useHearing();
  return (
    <div class="stack">
      {!hearing && <Note tone="warn">{admin.events.paused}</Note>}
      {news.length === 0 ? (
        <Empty icon="live" title={admin.events.none}>
          <p>{admin.events.noneYet}</p>
        </Empty>
      ) : (
        <ol class="panel plain events" aria-live="off">
          {news.map((piece) => (
            <li key={piece.number} class="line wrap">
              <time class="soft">{moment(new Date(piece.at).toISOString())}</time>
              <State is={nameOf(piece.name)} tone={TONES[piece.name] ?? "plain"} />
              <span class="grow">
                <What piece={piece} title={recent.find(({ stream }) => stream === piece.stream)?.title} />
              </span>
            </li>
          ))}
        </ol>
      )}
      <h2>{admin.broadcasts.title}</h2>
      <Listing
        label={admin.broadcasts.title}
        text={admin.broadcasts}
        query={broadcasts}
        columns={BROADCASTS}
        empty={<p class="soft">{admin.broadcasts.none}</p>}
      />
    </div>
  );
}

/** Events carry only the ID, which is all that is left of a deleted stream. */
function StreamTitle({ id }: { id: string }): JSX.Element {
  const who = useWho();
  const { data } = useQuery({ ...streamQuery(id, who.phase === "in" ? who.user.id : ""), refetchInterval: false });
  return <>{data?.title ?? id}</>;
}

function What({ piece: { stream, node, says }, title }: { piece: News; title: string | undefined }): JSX.Element {
  return (
    <>
      {stream && <a href={`/admin/streams/${stream}`}>{title ?? <StreamTitle id={stream} />}</a>}
      {stream && node && ` ${admin.events.on} `}
      {node && <a href={`/admin/nodes/${node}`}>{node}</a>}
      {says && <span class="soft"> {says.split(" · ").map(nameOf).join(" · ")}</span>}
    </>
  );
}

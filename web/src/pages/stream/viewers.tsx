/** The current publisher and viewers, with their start times and a way to disconnect them. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Rendition, SessionRead, Stream } from "../../api/schema";
import { viewers } from "../../api/studio-queries";
import { studio } from "../../text/studio";
import { Confirm } from "../../ui/dialog";
import { type Columns, Listing, loaded, type Sorts } from "../../ui/listing";
import { Refusal } from "../../ui/notice";
import { Empty, State, Ticking, Waiting } from "../../ui/parts";
import { ago, bitrate, delay, percent } from "../../ui/time";
import { Timeline } from "../../ui/timeline";
import { protocolName } from "../../ui/words";

export function Viewers({ stream }: { stream: Stream }): JSX.Element {
  const text = studio.sessions;
  const { data, error, refetch } = useQuery(viewers(stream.id));
  if (data === undefined)
    return error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting what={text.loading} />;
  const sessions = data.items;
  if (sessions.length === 0) {
    return (
      <Empty icon="users" title={text.none}>
        <p>{stream.live || stream.reconnecting ? text.nobody : text.offline}</p>
      </Empty>
    );
  }
  return (
    <div class="stack">
      <Timeline sessions={sessions} />
      <SessionTable sessions={sessions} />
      {data.next_cursor && <p class="soft">{text.first(data.items.length)}</p>}
    </div>
  );
}

/** An unknown value must not be shown as 0. */
export const measured = (number: number | null | undefined, reads: (known: number) => string): string =>
  number == null ? "–" : reads(number);

/** Leaves out the columns that no row has a value for, such as WebRTC's figures when everybody watches by HLS. */
export function withValues<T, C extends Columns<T>>(rows: T[], columns: C): C {
  return Object.fromEntries(
    Object.entries(columns).filter(([, cell]) => rows.length === 0 || rows.some((row) => cell(row) !== "–")),
  ) as C;
}

export const renditionName = (rendition: Rendition | null | undefined): string =>
  rendition === "source" ? studio.sessions.source : (rendition ?? "–");

const SORTS: Sorts<SessionRead, "since" | "bitrate" | "loss" | "jitter" | "roundTrip" | "firstPicture"> = {
  since: ({ opened_at }) => Date.parse(opened_at),
  bitrate: ({ kbps }) => kbps ?? 0,
  loss: ({ loss_percent }) => loss_percent ?? 0,
  jitter: ({ jitter_ms }) => jitter_ms ?? 0,
  roundTrip: ({ round_trip_ms }) => round_trip_ms ?? 0,
  firstPicture: ({ first_picture_ms }) => first_picture_ms ?? 0,
};

/** A table of sessions, each with a disconnect button. */
export function SessionTable({
  sessions,
  withStream = false,
}: {
  sessions: SessionRead[];
  withStream?: boolean;
}): JSX.Element {
  const text = studio.sessions;
  const [kicking, setKicking] = useState<SessionRead>();
  const kick = async (session: SessionRead) => {
    await call("DELETE /v1/sessions/{session}", { path: { session: session.id } });
    await queries.invalidateQueries({ queryKey: ["sessions"] });
  };
  const columns = {
    who: ({ role, link, viewer_id }) => (
      <>
        <State is={role === "publish" ? text.streamer : text.viewer} tone={role === "publish" ? "good" : "plain"} />{" "}
        {link ?? viewer_id}
      </>
    ),
    stream: ({ stream }) => <a href={`/admin/streams/${stream}`}>{stream}</a>,
    protocol: ({ protocol }) => protocolName(protocol),
    since: ({ opened_at }) => <Ticking text={() => ago(opened_at)} />,
    bitrate: ({ kbps }) => measured(kbps, bitrate),
    rendition: ({ rendition }) => renditionName(rendition),
    loss: ({ loss_percent }) => measured(loss_percent, (loss) => percent(loss / 100, 1)),
    jitter: ({ jitter_ms }) => measured(jitter_ms, delay),
    roundTrip: ({ round_trip_ms }) => measured(round_trip_ms, delay),
    firstPicture: ({ first_picture_ms }) => measured(first_picture_ms, delay),
    address: ({ ip }) => ip ?? "–",
    node: ({ node }) => node,
    end: (session) => (
      <button type="button" class="small danger-quiet" onClick={() => setKicking(session)}>
        {text.disconnect}
        <span class="sr"> {session.role === "publish" ? text.streamer : text.viewer}</span>
      </button>
    ),
  } satisfies Columns<SessionRead>;
  // A stream's own page needs no column for it.
  if (!withStream) Reflect.deleteProperty(columns, "stream");
  return (
    <>
      <Listing
        label={text.sessions}
        text={{ loading: text.loading, heads: text }}
        query={loaded(sessions)}
        columns={withValues(sessions, columns)}
        textOf={({ id, stream, protocol, ip, node, link }) =>
          `${stream} ${protocolName(protocol)} ${ip ?? ""} ${node} ${id} ${link ?? ""}`
        }
        sorts={SORTS}
      />
      {kicking && (
        <Confirm
          title={kicking.role === "publish" ? text.endStreamer : text.endViewer}
          verb={text.disconnect}
          act={() => kick(kicking)}
          onClose={() => setKicking(undefined)}
        >
          <p>{kicking.role === "publish" ? text.endStreamerMeans : text.endViewerMeans}</p>
        </Confirm>
      )}
    </>
  );
}

/** A broadcast's views and their playback quality. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { save } from "../../api/keystone";
import type { Broadcast, Percentiles, View } from "../../api/schema";
import { viewSummary, views } from "../../api/studio-queries";
import { number } from "../../text/language";
import { studio } from "../../text/studio";
import { type Columns, Listing, type Sorts } from "../../ui/listing";
import { Note, Refusal } from "../../ui/notice";
import { Figure, Waiting } from "../../ui/parts";
import { between, delay, moment, percent, span } from "../../ui/time";
import { protocolName } from "../../ui/words";
import { useWork } from "../../ui/work";
import { measured, renditionName, withValues } from "./viewers";

/** control-api's limit for one export. */
const CSV_ROWS_MAX = 50_000;

const COLUMNS = {
  who: ({ name, viewer_id }) => name ?? viewer_id ?? "–",
  since: ({ started_at }) => moment(started_at),
  duration: ({ started_at, ended_at }) => span(between(started_at, ended_at)),
  protocol: ({ protocol }) => protocolName(protocol),
  rendition: ({ rendition }) => renditionName(rendition),
  firstPicture: ({ first_picture_ms }) => measured(first_picture_ms, delay),
  loss: ({ loss_percent }) => measured(loss_percent, (loss) => percent(loss / 100, 1)),
  jitter: ({ jitter_ms }) => measured(jitter_ms, delay),
  roundTrip: ({ round_trip_ms }) => measured(round_trip_ms, delay),
  stalled: ({ stalled_ms }) => measured(stalled_ms, delay),
  address: ({ ip }) => ip ?? "–",
} satisfies Columns<View>;

const SORTS: Sorts<View, keyof typeof COLUMNS> = {
  since: ({ started_at }) => Date.parse(started_at),
  duration: ({ started_at, ended_at }) => between(started_at, ended_at),
  firstPicture: ({ first_picture_ms }) => first_picture_ms ?? 0,
  loss: ({ loss_percent }) => loss_percent ?? 0,
  jitter: ({ jitter_ms }) => jitter_ms ?? 0,
  roundTrip: ({ round_trip_ms }) => round_trip_ms ?? 0,
  stalled: ({ stalled_ms }) => stalled_ms ?? 0,
};

/** A view is listed shortly after its end, so within this time an empty list means "not yet", not "deleted". */
const LISTED_WITHIN_MS = 5 * 60_000;

export function Views({ broadcast }: { broadcast: Broadcast }): JSX.Element {
  const text = studio.views;
  const { stream, started_at: from, ended_at: to } = broadcast;
  const during = { from, ...(to ? { to } : {}) };
  const { data, error } = useQuery(viewSummary(stream, during));
  const list = useInfiniteQuery(views(stream, during));
  const file = useWork();
  if (data === undefined) return error ? <Refusal problem={error} /> : <Waiting rows={2} what={text.loading} />;
  if (data.views === 0) {
    const missing = Date.now() - Date.parse(to ?? "") < LISTED_WITHIN_MS ? text.noneYet : text.deleted;
    const none = broadcast.peak_viewers > 0 ? missing : text.none;
    return <p class="soft">{to ? none : text.noneYet}</p>;
  }
  // The median and the 95th percentile.
  const both = ({ p50, p95 }: Percentiles, reads: (known: number) => string) =>
    p50 == null ? "–" : `${reads(p50)} · ${measured(p95, reads)}`;
  return (
    <section class="stack">
      <h2>{text.title}</h2>
      <dl class="figures">
        <Figure label={text.views} value={number(data.views)} />
        <Figure label={text.addresses} value={number(data.addresses)} />
        <Figure label={text.watchTime} value={span(data.watch_seconds)} />
        <Figure label={text.halfAnd95(studio.sessions.firstPicture)} value={both(data.first_picture_ms, delay)} />
        <Figure label={text.halfAnd95(studio.sessions.roundTrip)} value={both(data.round_trip_ms, delay)} />
      </dl>
      {data.estimated && <p class="soft">{text.estimated}</p>}
      <Listing
        label={text.title}
        text={{ loading: text.loading, heads: { ...studio.sessions, ...text.heads } }}
        query={list}
        columns={withValues(list.data?.pages.flatMap((page) => page.items) ?? [], COLUMNS)}
        sorts={SORTS}
      />
      <div>
        <button
          type="button"
          class="small"
          disabled={file.busy}
          onClick={() => void file.run(() => save(`/v1/streams/${stream}/views.csv`, during, `${stream}-views.csv`))}
        >
          {text.csv}
        </button>
      </div>
      {data.views > CSV_ROWS_MAX && <Note tone="warn">{text.truncated(number(CSV_ROWS_MAX), number(data.views))}</Note>}
      <Refusal problem={file.problem} />
    </section>
  );
}

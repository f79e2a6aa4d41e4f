/** Past broadcasts and their statistics. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Broadcast, Stream } from "../../api/schema";
import { broadcasts, history } from "../../api/studio-queries";
import { common } from "../../text/common";
import { number } from "../../text/language";
import { studio } from "../../text/studio";
import { History } from "../../ui/charts";
import { Refusal } from "../../ui/notice";
import { Empty, More, State, Waiting } from "../../ui/parts";
import { between, day, during, span } from "../../ui/time";
import { protocolName } from "../../ui/words";
import { Views } from "./views";

export function Broadcasts({ stream }: { stream: Stream }): JSX.Element {
  const query = useInfiniteQuery(broadcasts(stream.id));
  const all = query.data?.pages.flatMap((page) => page.items) ?? [];
  if (query.data === undefined)
    return query.error ? (
      <Refusal problem={query.error} again={() => void query.refetch()} />
    ) : (
      <Waiting what={studio.history.loading} />
    );
  if (all.length === 0) {
    return (
      <Empty icon="live" title={studio.history.none}>
        <p>{studio.history.noneYet}</p>
        <a class="button primary" href={`/streams/${stream.id}/live`}>
          {common.goLive}
        </a>
      </Empty>
    );
  }
  return (
    <>
      <ul class="rows broadcasts">
        {all.map((broadcast) => (
          <li key={broadcast.id}>
            <One broadcast={broadcast} />
          </li>
        ))}
      </ul>
      <More query={query} />
    </>
  );
}

/** The last broadcast of an offline stream, because its owner first wants to know why it ended. */
export function Last({ stream }: { stream: Stream }): JSX.Element | null {
  const last = useInfiniteQuery(broadcasts(stream.id)).data?.pages[0]?.items[0];
  if (!last?.ended_at) return null;
  return (
    <section class="stack">
      <h2>{studio.history.last}</h2>
      <One broadcast={last} unfolded />
    </section>
  );
}

function One({ broadcast, unfolded = false }: { broadcast: Broadcast; unfolded?: boolean }): JSX.Element {
  const [open, setOpen] = useState(unfolded);
  const { started_at, ended_at, reason, protocol, node, peak_viewers } = broadcast;
  return (
    <details
      class="panel broadcast"
      open={unfolded}
      onToggle={({ currentTarget }) => setOpen((currentTarget as HTMLDetailsElement).open)}
    >
      <summary>
        <span class="when">
          <strong>{ended_at ? during(started_at, ended_at) : day(started_at)}</strong>
          <span class="soft">
            {span(between(started_at, ended_at))} · {protocolName(protocol)} · {node}
          </span>
        </span>
        <span class="peak">
          <span class="soft">{studio.history.peak}</span> <strong>{number(peak_viewers)}</strong>
        </span>
        <Outcome {...broadcast} />
      </summary>
      <div class="stack">
        {reason && <p>{studio.history.why[reason]}</p>}
        {open && <Chart broadcast={broadcast} />}
        {open && <Views broadcast={broadcast} />}
      </div>
    </details>
  );
}

function Outcome({ rehearsal, ended_at, reason }: Broadcast): JSX.Element {
  if (rehearsal) return <State is={common.rehearsal} tone={ended_at ? "plain" : "warn"} />;
  if (!ended_at) return <State is={common.live} tone="good" />;
  return <State is={reason ? reasonName(reason) : studio.history.ended} tone={toneOf(reason)} />;
}

/** A newer server may know more reasons than this page. */
export function reasonName(reason: string): string {
  const reasons: Record<string, string> = studio.history.reasons;
  return reasons[reason] ?? reason.replaceAll("_", " ");
}

function toneOf(reason: Broadcast["reason"]): "plain" | "warn" | "bad" {
  if (reason === "node_lost" || reason === "reconciled") return "bad";
  return reason === "client_left" || reason === "kicked" || reason === undefined ? "plain" : "warn";
}

function Chart({ broadcast }: { broadcast: Broadcast }): JSX.Element | null {
  const { stream, started_at, ended_at } = broadcast;
  const { data, error } = useQuery(history(stream, started_at, ended_at ?? undefined));
  if (data === undefined)
    return error ? <Refusal problem={error} /> : <Waiting rows={2} what={studio.loadingFigures} />;
  // A very short broadcast has too few samples for a chart.
  return ended_at && data.items.length < 2 ? null : <History samples={data.items} />;
}

/** The recordings that retention has hidden, until they are erased. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { call } from "../../api/keystone";
import { paged, SOON_MS } from "../../api/queries";
import type { Recording } from "../../api/schema";
import { retention } from "../../text/retention";
import { studio } from "../../text/studio";
import { Refusal } from "../../ui/notice";
import { More } from "../../ui/parts";
import { day, size, span } from "../../ui/time";
import { useWork } from "../../ui/work";
import { changed } from "./changed";
import { retentionOf } from "./retention";

/** Small, because a camera always has expired recordings, which must not push the others far down the page. */
const PAGE_SIZE = 5;

export function useExpired(stream: string) {
  const read = (cursor: string | undefined, signal: AbortSignal) =>
    call("GET /v1/streams/{stream}/recordings", {
      path: { stream },
      query: { expired: true, limit: PAGE_SIZE, cursor },
      signal,
    });
  const query = useInfiniteQuery(paged(["recordings", stream, "expired"], read, SOON_MS));
  return { query, items: query.data?.pages.flatMap((page) => page.items) ?? [] };
}

interface Props extends ReturnType<typeof useExpired> {
  stream: string;
  onDelete: (recording: Recording) => void;
}

export function Expired({ stream, query, items, onDelete }: Props): JSX.Element {
  const text = retention.expired;
  const isPaused = Boolean(useQuery({ ...retentionOf(stream), enabled: false }).data?.expiry_paused);
  const { busy, problem, run } = useWork();
  if (items.length === 0) return <Refusal problem={query.error} again={() => void query.refetch()} />;
  const restore = async (recording: string): Promise<void> => {
    await call("POST /v1/streams/{stream}/recordings/{recording}:restore", { path: { stream, recording } });
    await changed(stream);
  };
  return (
    <section class="panel" aria-label={text.title}>
      <h2>{text.title}</h2>
      <p class="soft">{text.means}</p>
      <Refusal problem={problem} />
      <ul class="plain">
        {items.map((one) => (
          <li key={one.id} class="line wrap">
            <div class="person grow">
              <strong>{one.title}</strong>
              <p class="soft">
                {day(one.started_at)} · {span(one.duration_ms / 1000)} · {size(one.bytes)}
              </p>
              <p>{isPaused ? text.waits : one.erase_at && text.erased(day(one.erase_at))}</p>
            </div>
            <div class="inline">
              <button
                type="button"
                class="small"
                aria-label={text.restoreWhat(one.title)}
                disabled={busy}
                onClick={() => void run(() => restore(one.id))}
              >
                {text.restore}
              </button>
              <button
                type="button"
                class="small"
                aria-label={studio.recordings.deleteWhat(one.title)}
                onClick={() => onDelete(one)}
              >
                {studio.settings.delete}
              </button>
            </div>
          </li>
        ))}
      </ul>
      <More query={query} />
    </section>
  );
}

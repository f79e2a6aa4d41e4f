/** Who watched a stream and for how long, and whose access was revoked. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call, save } from "../../api/keystone";
import { paged } from "../../api/queries";
import type { Attendee, Person, Stream } from "../../api/schema";
import { eventTexts } from "../../text/event";
import { number } from "../../text/language";
import { studio } from "../../text/studio";
import { Confirm } from "../../ui/dialog";
import { type Columns, Listing, type Pages, type Sorts } from "../../ui/listing";
import { Note, Refusal } from "../../ui/notice";
import { Empty, Figure, State } from "../../ui/parts";
import { useSite } from "../../ui/site";
import { day, span } from "../../ui/time";
import { useWork } from "../../ui/work";
import { changed } from "../stream/changed";
import { PersonName } from "./managers";

const REFRESH_INTERVAL_MS = 20_000;

const nameOf = ({ name, viewer_id }: Attendee): string => name ?? viewer_id;

/** Below an hour, the seconds count too. */
export function watched(seconds: number): string {
  if (seconds <= 0) return "–";
  const rest = seconds > 60 && seconds < 3600 ? Math.floor(seconds % 60) : 0;
  return rest > 0 ? `${span(seconds)} ${span(rest)}` : span(seconds);
}

const COLUMNS = {
  name: nameOf,
  email: ({ email }) => email ?? "–",
  live: ({ live_seconds }) => watched(live_seconds),
  replay: ({ replay_seconds }) => watched(replay_seconds),
  joined: ({ first_seen_at }) => day(first_seen_at),
} satisfies Columns<Attendee>;

const SORTS: Sorts<Attendee, keyof typeof COLUMNS> = {
  name: nameOf,
  live: ({ live_seconds }) => live_seconds,
  replay: ({ replay_seconds }) => replay_seconds,
  joined: ({ first_seen_at }) => Date.parse(first_seen_at),
};

const attendance = (stream: string, period: Record<string, string>) =>
  paged(
    ["attendance", stream, JSON.stringify(period)],
    async (cursor, signal) => {
      const page = await call("GET /v1/streams/{stream}/attendance", {
        path: { stream },
        query: { ...period, limit: 200, cursor },
        signal,
      });
      return { ...page, items: page.items.map((person) => ({ ...person, id: person.viewer_id })) };
    },
    REFRESH_INTERVAL_MS,
  );

/** Whole days in the reader's time zone. */
const periodOf = ({ from, to }: { from: string; to: string }): Record<string, string> => ({
  ...(from && { from: new Date(`${from}T00:00`).toISOString() }),
  ...(to && { to: new Date(`${to}T23:59:59.999`).toISOString() }),
});

export function Attendance({ stream: { id } }: { stream: Stream }): JSX.Element {
  const text = eventTexts.attendance;
  const { views_disabled } = useSite();
  const path = { stream: id };
  const [days, setDays] = useState({ from: "", to: "" });
  const query = useInfiniteQuery(attendance(id, periodOf(days)));
  const blocked = useQuery({
    queryKey: ["stream", id, "blocked"],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/blocked", { path, signal }),
  });
  const [revoking, setRevoking] = useState<Attendee>();
  const file = useWork();
  const download = () => save(`/v1/streams/${id}/attendance.csv`, periodOf(days), `${id}-attendance.csv`);
  const revoke = ({ viewer_id }: Attendee) =>
    call("POST /v1/streams/{stream}/tokens:revoke", { path, body: { viewer_id } }).then(() => changed(id));
  const access = (person: Attendee) =>
    blocked.data?.items.some((each) => `user:${each.id}` === person.viewer_id) ? (
      <State is={text.revoked} tone="bad" />
    ) : (
      <button type="button" class="small danger-quiet" onClick={() => setRevoking(person)}>
        {text.revoke}
        <span class="sr"> {nameOf(person)}</span>
      </button>
    );
  return (
    <div class="stack">
      {views_disabled ? <Note>{text.disabled}</Note> : <p class="soft">{text.means}</p>}
      <div class="actions">
        {(["from", "to"] as const).map((end) => (
          <label key={end} class="inline">
            {text[end]}
            <input
              type="date"
              max="9999-12-30"
              onChange={({ currentTarget }) => setDays({ ...days, [end]: currentTarget.value })}
            />
          </label>
        ))}
        <button type="button" disabled={file.busy} onClick={() => void file.run(download)}>
          {studio.views.csv}
        </button>
      </div>
      <Refusal problem={file.problem ?? blocked.error} />
      <Totals query={query} />
      <Listing<Attendee & { id: string }, keyof typeof text.heads>
        label={text.title}
        text={text}
        query={query}
        columns={{ ...COLUMNS, access }}
        sorts={SORTS}
        textOf={(person) => `${nameOf(person)} ${person.email ?? ""}`}
        empty={
          <Empty icon="users" title={text.none}>
            <p>{text.noneYet}</p>
          </Empty>
        }
      />
      <Blocked stream={id} people={blocked.data?.items ?? []} />
      {revoking && (
        <Confirm
          title={text.revokeAsk(nameOf(revoking))}
          verb={text.revoke}
          act={() => revoke(revoking)}
          onClose={() => setRevoking(undefined)}
        >
          <p>{text.revokeMeans}</p>
        </Confirm>
      )}
    </div>
  );
}

/** Reads all pages, because it counts everybody. */
function Totals({ query }: { query: Pages<Attendee> }): JSX.Element | null {
  const text = eventTexts.attendance.totals;
  useEffect(() => {
    if (query.hasNextPage && !query.isFetchingNextPage && !query.error) query.fetchNextPage();
  }, [query.hasNextPage, query.isFetchingNextPage, query.error, query.data]);
  const people = query.data?.pages.flatMap((page) => page.items) ?? [];
  if (people.length === 0 || query.hasNextPage) return null;
  const seconds = people.reduce((sum, person) => sum + person.live_seconds + person.replay_seconds, 0);
  return (
    <dl class="figures">
      <Figure id="people" label={text.people} value={number(people.length)} />
      <Figure label={text.live} value={number(people.filter((person) => person.live_seconds > 0).length)} />
      <Figure label={text.replay} value={number(people.filter((person) => person.replay_seconds > 0).length)} />
      <Figure label={text.average} value={watched(seconds / people.length)} />
    </dl>
  );
}

function Blocked({ stream, people }: { stream: string; people: Person[] }): JSX.Element | null {
  const text = eventTexts.attendance;
  const { busy, problem, run } = useWork();
  const restore = (user: string) =>
    run(() =>
      call("DELETE /v1/streams/{stream}/blocked/{user}", { path: { stream, user } }).then(() => changed(stream)),
    );
  if (people.length === 0) return null;
  return (
    <div class="panel">
      <h2>{text.revoked}</h2>
      <ul class="plain">
        {people.map((person) => (
          <li key={person.id} class="line wrap">
            <PersonName of={person} />
            <button type="button" class="small" disabled={busy} onClick={() => void restore(person.id)}>
              {text.restore}
              <span class="sr"> {person.display_name}</span>
            </button>
          </li>
        ))}
      </ul>
      <Refusal problem={problem} />
    </div>
  );
}

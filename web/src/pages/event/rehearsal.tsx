/** Rehearsing, going live, and the link to the replay. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, manages, useWho } from "../../api/keystone";
import { recordings } from "../../api/recordings";
import type { Stream } from "../../api/schema";
import { source } from "../../api/sources";
import { common } from "../../text/common";
import { eventTexts } from "../../text/event";
import { Confirm } from "../../ui/dialog";
import { Refusal } from "../../ui/notice";
import { useSite } from "../../ui/site";
import { day, span } from "../../ui/time";
import { useWork } from "../../ui/work";
import { changed } from "../stream/changed";
import { watchWith } from "./link";
import { AudienceMail } from "./mail";
import { isUnfinished, lengthOf, partsQuery } from "./parts";

export async function setRehearsal({ id }: Stream, rehearsal: boolean): Promise<void> {
  await call("PATCH /v1/streams/{stream}", { path: { stream: id }, body: { rehearsal } });
  await changed(id);
}

export function StartRehearsal({ stream }: { stream: Stream }): JSX.Element {
  const text = eventTexts.rehearsal;
  const { busy, problem, run } = useWork();
  return (
    <div class="panel">
      <div class="head-row">
        <p class="soft grow">{text.means}</p>
        <button type="button" disabled={busy} onClick={() => void run(() => setRehearsal(stream, true))}>
          {text.start}
        </button>
      </div>
      <Refusal problem={problem} />
    </div>
  );
}

/** On every tab, so that nobody presents to an audience that cannot see them, or relies on a camera that records nothing. */
export function RehearsalBar({ stream }: { stream: Stream }): JSX.Element {
  const hasSource = Boolean(useQuery({ ...source(stream.id), enabled: manages(stream) }).data);
  const text = hasSource ? { ...eventTexts.rehearsal, ...eventTexts.sourceRehearsal } : eventTexts.rehearsal;
  const verb = hasSource ? eventTexts.sourceRehearsal.end : common.goLive;
  const [asking, setAsking] = useState(false);
  return (
    <div class="notice warn rehearsal">
      <p class="grow" role="status">
        <strong>{text.title}.</strong> {text.running}
      </p>
      <button type="button" class="primary" onClick={() => setAsking(true)}>
        {verb}
      </button>
      {asking && (
        <Confirm title={text.ask} verb={verb} act={() => setRehearsal(stream, false)} onClose={() => setAsking(false)}>
          <p>{stream.live ? text.askMeans : text.askOffline}</p>
        </Confirm>
      )}
    </div>
  );
}

/** What managers do before and after an event: publish the replay, and mail the audience. */
export function ReplayCard({ stream }: { stream: Stream }): JSX.Element {
  const who = useWho();
  const me = who.phase === "in" ? who.user.id : "";
  const { mail } = useSite();
  const { data } = useInfiniteQuery(recordings(stream.id, me));
  const id = stream.replay ?? data?.pages[0]?.items.find(({ draft, state }) => draft && state === "ready")?.id;
  return (
    <>
      {id && <Replay stream={stream} id={id} me={me} />}
      {mail && stream.audience && <AudienceMail stream={stream} />}
    </>
  );
}

/** The published replay, or else the latest event's drafts. */
function Replay({ stream, id, me }: { stream: Stream; id: string; me: string }): JSX.Element | null {
  const text = eventTexts.replay;
  const { data: parts = [], error, refetch } = useQuery({ ...partsQuery(stream.id, id, me), staleTime: 0 });
  const [first] = parts;
  if (!first) return <Refusal problem={error} again={() => void refetch()} />;
  const href = parts.length > 1 ? watchWith(stream.id, { replay: id }) : `/watch/${stream.id}/${id}`;
  return (
    <div class="panel">
      <h2>{text.title}</h2>
      <p>
        {day(first.started_at)} · {parts.some(isUnfinished) ? common.recordings.saving : span(lengthOf(parts) / 1000)}
        {parts.length > 1 && ` · ${text.parts(parts.length)}`}
      </p>
      <p class="soft">{stream.replay ? text.published : text.draftMeans}</p>
      <div class="actions">
        <a class={stream.replay ? "button" : "button primary"} href={href}>
          {stream.replay ? text.edit : text.trim}
        </a>
      </div>
    </div>
  );
}

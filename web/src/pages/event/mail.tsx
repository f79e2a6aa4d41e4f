/** Mails the invitation, and the news of the replay, to a stream's audience. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Problem } from "../../../rtc/src/problem";
import { call } from "../../api/keystone";
import { SOON_MS } from "../../api/queries";
import type { Announcement, AnnouncementKind, Stream } from "../../api/schema";
import { eventTexts } from "../../text/event";
import { Confirm } from "../../ui/dialog";
import { Refusal } from "../../ui/notice";
import { day } from "../../ui/time";

export function AudienceMail({ stream }: { stream: Stream }): JSX.Element | null {
  const text = eventTexts.mail;
  const path = { stream: stream.id };
  const [asking, setAsking] = useState<AnnouncementKind>();
  const { data, error, refetch } = useQuery({
    queryKey: ["stream", stream.id, "announcements"],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/announcements", { path, signal }),
    refetchInterval: ({ state }) => Boolean(state.data?.latest.some(({ queued }) => queued > 0)) && SOON_MS,
  });
  if (error instanceof Problem && error.code === "mail-restricted") return null;
  if (!data) return <Refusal problem={error} again={() => void refetch()} />;
  const send = async (kind: AnnouncementKind): Promise<void> => {
    await call("POST /v1/streams/{stream}/announcements", { path, body: { kind } });
    await refetch();
  };
  const offer = (kind: AnnouncementKind) => (
    <button type="button" disabled={data.recipients === 0} onClick={() => setAsking(kind)}>
      {text[kind].send}
    </button>
  );
  const isOver = Boolean(stream.starts_at && stream.event_ended_at);
  return (
    <div class="panel">
      <h2>{text.title}</h2>
      <p class="soft">
        {text.reaches(data.recipients)} {Boolean(stream.audience?.groups?.length) && text.groups}
      </p>
      {data.latest.map((sent) => (
        <Sent key={sent.kind} {...sent} />
      ))}
      <div class="actions">
        {!isOver && offer("invitation")}
        {stream.replay ? offer("replay") : isOver && <p>{text.publishFirst}</p>}
      </div>
      {asking && (
        <Confirm
          title={text.ask(data.recipients)}
          verb={text[asking].send}
          tone="primary"
          act={() => send(asking)}
          onClose={() => setAsking(undefined)}
        >
          <p>{text[asking].means}</p>
          {Boolean(stream.audience?.users?.length) && <p class="soft">{text.newcomers}</p>}
          {data.latest.map((sent) => sent.kind === asking && <Sent key={sent.kind} {...sent} />)}
        </Confirm>
      )}
    </div>
  );
}

function Sent({ kind, created_at, recipients, queued, failed }: Announcement): JSX.Element {
  const text = eventTexts.mail;
  return (
    <p role="status">
      <strong>{text[kind].name}</strong> · {day(created_at)} · {text.sent(recipients - queued - failed, recipients)}
      {failed > 0 && <span class="bad-text"> · {text.failed(failed)}</span>}
    </p>
  );
}

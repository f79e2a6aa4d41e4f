/** `/streams`: the user's streams, and a dialog to make one. */
import { useInfiniteQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { call } from "../api/keystone";
import { ownStreams, queries } from "../api/queries";
import type { NewStream, Stream } from "../api/schema";
import { go, useTitle } from "../router";
import { common } from "../text/common";
import { studio } from "../text/studio";
import { Dialog, FormEnd } from "../ui/dialog";
import { Icon } from "../ui/icons";
import { Refusal } from "../ui/notice";
import { Head, More, StreamLamp, VisibilityTag, Waiting } from "../ui/parts";
import { Picture } from "../ui/picture";
import { useWork } from "../ui/work";
import { fieldsOf, StreamFields } from "./stream/fields";
import { keepKey } from "./stream/keys";

export function Streams(): JSX.Element {
  useTitle(common.myStreams);
  const query = useInfiniteQuery(ownStreams);
  const [making, setMaking] = useState(false);
  const streams = query.data?.pages.flatMap((page) => page.items) ?? [];
  const none = query.data !== undefined && streams.length === 0;
  const made = async ({ stream, stream_key }: NewStream) => {
    keepKey(stream.id, stream_key);
    // Whoever comes back at once finds it in the list.
    await queries.invalidateQueries({ queryKey: ["streams"] });
    go(`/streams/${stream.id}`);
  };
  return (
    <section>
      <Head title={common.myStreams}>
        {streams.length > 0 && (
          <button type="button" class="primary" onClick={() => setMaking(true)}>
            <Icon name="plus" /> {studio.streams.new}
          </button>
        )}
      </Head>
      {query.data === undefined && <Refusal problem={query.error} again={() => void query.refetch()} />}
      {query.data === undefined && query.error === null && <Waiting rows={3} what={studio.streams.loading} />}
      {none && (
        <section class="panel reading stack">
          <h2>{studio.streams.first}</h2>
          <p class="soft">{studio.streams.noneYet}</p>
          <Create onMade={made} />
        </section>
      )}
      <ul class="rows">
        {streams.map((stream) => (
          <li key={stream.id} class="own-stream">
            <Row stream={stream} />
            <a class="button" href={`/streams/${stream.id}/live`} aria-label={`${common.goLive}: ${stream.title}`}>
              <Icon name="live" /> {common.goLive}
            </a>
          </li>
        ))}
      </ul>
      <More query={query} />
      {making && (
        <Dialog title={studio.streams.new} onClose={() => setMaking(false)}>
          <Create onMade={made} onClose={() => setMaking(false)} />
        </Dialog>
      )}
    </section>
  );
}

function Row({ stream }: { stream: Stream }): JSX.Element {
  return (
    <a class="row" href={`/streams/${stream.id}`}>
      <span class="row-picture">
        {stream.live && stream.visibility !== "private" ? (
          <Picture {...stream} />
        ) : (
          <span class="picture none hue-off" aria-hidden="true">
            <Icon name="camera" />
          </span>
        )}
      </span>
      <span class="row-text">
        <span class="title">{stream.title}</span>
        <span class="meta">
          <StreamLamp of={stream} />
          <VisibilityTag of={stream.visibility} />
          {stream.live && <span class="soft">{common.viewers(stream.live.viewers)}</span>}
        </span>
      </span>
    </a>
  );
}

function Create({
  onMade,
  onClose,
}: {
  onMade: (stream: NewStream) => Promise<void>;
  onClose?: () => void;
}): JSX.Element {
  const work = useWork();
  // One key for one intended stream: pressing again after a lost answer makes no second one.
  const intent = useRef<{ wanted: string; key: string } | undefined>(undefined);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const body = fieldsOf(event);
    const wanted = JSON.stringify(body);
    if (intent.current?.wanted !== wanted) intent.current = { wanted, key: random() };
    const header = { "Idempotency-Key": intent.current.key };
    return work.run(async () => onMade(await call("POST /v1/streams", { header, body })));
  };
  return (
    <form onSubmit={(event) => void submit(event)}>
      <StreamFields visibility="public" placeholder={studio.streams.example} />
      <FormEnd work={work} verb={studio.streams.create} onClose={onClose} />
    </form>
  );
}

/** 128 random bits; `randomUUID` is missing on plain http. */
function random(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** `/streams`: the user's streams other than cameras, and the form for a new one. */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { call } from "../api/keystone";
import { queries } from "../api/queries";
import type { NewStream } from "../api/schema";
import { go, useQueryString, useTitle } from "../router";
import { cameraTexts } from "../text/cameras";
import { common } from "../text/common";
import { studio } from "../text/studio";
import { Dialog, FormEnd } from "../ui/dialog";
import { Help } from "../ui/help";
import { Icon } from "../ui/icons";
import { Refusal, words } from "../ui/notice";
import { Head, VisibilityTag, Waiting } from "../ui/parts";
import { useVisible } from "../ui/visible";
import { useWork } from "../ui/work";
import { isCamera } from "./cameras/kind";
import { type Entry, EntryState, Filter, narrowed, Thumbnail, useOverview } from "./cameras/overview";
import { CameraSummary } from "./cameras/summary";
import { Offers } from "./offers";
import { fieldsOf, StreamFields } from "./stream/fields";
import { keepKey } from "./stream/keys";

export function Streams(): JSX.Element {
  useTitle(common.myStreams);
  // Failing sources, streams without a source (newest first), and then the other sources by name.
  const everything = useOverview(({ stream, source }) => (source ? `${source.error ? 0 : 2} ${stream.title}` : "1"));
  const overview = narrowed(everything, (entry) => !isCamera(entry));
  const { query, isLoaded, all: streams, found } = overview;
  const search = useQueryString();
  const [isCreating, setCreating] = useState(false);
  const close = (): void => setCreating(false);
  const none = isLoaded && streams.length === 0;
  const made = async ({ stream, stream_key }: NewStream) => {
    keepKey(stream.id, stream_key);
    // The list must include the stream if the user navigates straight back.
    await queries.invalidateQueries({ queryKey: ["streams"] });
    go(`/streams/${stream.id}`);
  };
  return (
    <section>
      <Head title={common.myStreams}>
        <Help href="/docs/index.html" />
        {streams.filter(({ stream }) => stream.live).length > 1 && (
          <a class="button" href={`/wall${search}`}>
            <Icon name="screen" /> {cameraTexts.wall}
          </a>
        )}
        {streams.length > 0 && (
          <button type="button" class="primary" onClick={() => setCreating(true)}>
            <Icon name="plus" /> {studio.streams.new}
          </button>
        )}
      </Head>
      <Offers />
      <CameraSummary />
      {query.data === undefined && <Refusal problem={query.error} again={() => void query.refetch()} />}
      {!isLoaded && query.error === null && <Waiting rows={3} what={studio.streams.loading} />}
      {none && (
        <section class="panel reading stack">
          <h2>{studio.streams.first}</h2>
          <p class="soft">{studio.streams.noneYet}</p>
          <Create onMade={made} />
        </section>
      )}
      <Filter {...overview} />
      <ul class="rows">
        {found.map((entry) => (
          <Row key={entry.stream.id} {...entry} />
        ))}
      </ul>
      {isCreating && (
        <Dialog title={studio.streams.new} onClose={close}>
          <Create onMade={made} onClose={close} />
        </Dialog>
      )}
    </section>
  );
}

function Row(entry: Entry): JSX.Element {
  const { stream, source } = entry;
  const row = useRef<HTMLLIElement>(null);
  const isVisible = useVisible(row);
  return (
    <li class="own-stream" ref={row}>
      <a class="row" href={`/streams/${stream.id}`}>
        <span class="row-picture">
          <Thumbnail {...entry} wanted={isVisible} />
        </span>
        <span class="row-text">
          <span class="title">{stream.title}</span>
          <span class="meta">
            <EntryState {...entry} />
            <VisibilityTag of={stream.visibility} audience={stream.audience} />
            {stream.live && <span class="soft">{common.viewers(stream.live.viewers)}</span>}
            {source?.server && <span class="soft camera-detail">{source.server}</span>}
          </span>
          {source?.error && <span class="bad-text camera-detail">{words(source.error)}</span>}
        </span>
      </a>
      {!source && (
        <a class="button" href={`/streams/${stream.id}/live`} aria-label={`${studio.page.studio}: ${stream.title}`}>
          <Icon name="live" /> {studio.page.studio}
        </a>
      )}
    </li>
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
  // An idempotency key, so that retrying after a lost response does not create a second stream.
  const intent = useRef<{ wanted: string; key: string } | undefined>(undefined);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const body = fieldsOf(new FormData(event.currentTarget as HTMLFormElement));
    const wanted = JSON.stringify(body);
    if (intent.current?.wanted !== wanted) intent.current = { wanted, key: random() };
    const header = { "Idempotency-Key": intent.current.key };
    return work.run(async () => onMade(await call("POST /v1/streams", { header, body })));
  };
  return (
    <form onSubmit={(event) => void submit(event)}>
      <StreamFields placeholder={studio.streams.example} />
      <FormEnd work={work} verb={studio.streams.create} onClose={onClose} />
    </form>
  );
}

/** 128 random bits; `randomUUID` is missing on plain http. */
function random(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

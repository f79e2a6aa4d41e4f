/** A stream's title, visibility, keys and deletion. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, owns } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Stream } from "../../api/schema";
import { go } from "../../router";
import { eventTexts } from "../../text/event";
import { studio } from "../../text/studio";
import { Confirm } from "../../ui/dialog";
import { useDraft } from "../../ui/draft";
import { rememberFocus } from "../../ui/focus";
import { Refusal } from "../../ui/notice";
import { Cover } from "../../ui/picture";
import { PictureField } from "../../ui/upload";
import { useWork } from "../../ui/work";
import { Managers } from "../event/managers";
import { changed } from "./changed";
import { DetailFields, detailsOf } from "./details";
import { fieldsOf, StreamFields } from "./fields";
import { LadderField, ladderOf } from "./ladder";
import { LatencyField, latencyOf } from "./latency";
import { Outputs } from "./outputs";
import { RealTimeField, realTimeOf } from "./real-time";
import { SlateField, slateOf } from "./slate";
import { SourceCard } from "./source";
import { StreamKeys } from "./stream-keys";
import { VideoField, videoOf } from "./video-mode";

const COVER = { width: 960, height: 540 };

interface Props {
  stream: Stream;
  /** Where unsaved edits are kept. */
  draftKey: string;
}

export function Settings({ stream, draftKey }: Props): JSX.Element {
  const [resets, setResets] = useState(0);
  return (
    <div class="stack">
      <Form key={resets} stream={stream} draftKey={draftKey} onDiscard={() => setResets(resets + 1)} />
      <Managers stream={stream} />
      <StreamKeys stream={stream} />
      <SourceCard stream={stream} />
      <Outputs stream={stream} />
      {owns(stream) && <Remove stream={stream} />}
    </div>
  );
}

function Form({ stream, draftKey, onDiscard }: Props & { onDiscard: () => void }): JSX.Element {
  const { busy, problem, run } = useWork();
  const [saved, setSaved] = useState(false);
  const draft = useDraft(draftKey);
  const discard = () => {
    draft.clear();
    rememberFocus()();
    onDiscard();
  };
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const body = {
      ...fieldsOf(event, stream),
      ...ladderOf(form),
      ...videoOf(form),
      ...latencyOf(form),
      ...detailsOf(form, stream),
      ...slateOf(form, stream),
      ...realTimeOf(form, stream),
    };
    if (!(await run(() => call("PATCH /v1/streams/{stream}", { path: { stream: stream.id }, body })))) return;
    draft.clear();
    setSaved(true);
    await changed(stream.id);
  };
  return (
    <form class="panel" onSubmit={(event) => void submit(event)} ref={draft.form} onInput={draft.onInput}>
      <h2>{studio.settings.details}</h2>
      <PictureField
        label={studio.settings.cover}
        path={`streams/${stream.id}`}
        shape={COVER}
        has={Boolean(stream.picture)}
        onChanged={() => changed(stream.id)}
      >
        <Cover {...stream} />
      </PictureField>
      <StreamFields {...stream} />
      <DetailFields {...stream} />
      <SlateField {...stream} />
      <RealTimeField {...stream} />
      <LatencyField {...stream} />
      <VideoField {...stream} />
      <LadderField {...stream} />
      <Refusal problem={problem} />
      <div class={draft.dirty ? "actions unsaved" : "actions"}>
        <button type="submit" class="primary" disabled={busy}>
          {busy ? studio.settings.saving : studio.settings.save}
        </button>
        {draft.dirty && (
          <button type="button" onClick={discard}>
            {eventTexts.discard}
          </button>
        )}
        <span role="status" class="soft">
          {draft.dirty ? eventTexts.unsaved : saved && studio.settings.saved}
        </span>
      </div>
    </form>
  );
}

function Remove({ stream }: { stream: Stream }): JSX.Element {
  const [asking, setAsking] = useState(false);
  const remove = async () => {
    await call("DELETE /v1/streams/{stream}", { path: { stream: stream.id } });
    void queries.invalidateQueries({ queryKey: ["streams"] });
    go("/streams");
  };
  return (
    <div class="panel edge-bad">
      <h2>{studio.settings.delete}</h2>
      <p class="soft">{studio.settings.deleteMeans}</p>
      <div class="actions">
        <button type="button" class="danger" onClick={() => setAsking(true)}>
          {studio.settings.deleteThis}
        </button>
      </div>
      {asking && (
        <Confirm
          title={studio.settings.deleteAsk(stream.title)}
          verb={studio.settings.delete}
          act={remove}
          onClose={() => setAsking(false)}
        >
          <p>{stream.live || stream.reconnecting ? studio.settings.finalLive : studio.settings.final}</p>
        </Confirm>
      )}
    </div>
  );
}

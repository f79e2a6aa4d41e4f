/** Title, who may watch, stream keys, and the end of a stream. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Stream } from "../../api/schema";
import { go } from "../../router";
import { studio } from "../../text/studio";
import { Confirm } from "../../ui/dialog";
import { Refusal } from "../../ui/notice";
import { Cover } from "../../ui/picture";
import { PictureField } from "../../ui/upload";
import { DetailFields, detailsOf } from "./details";
import { fieldsOf, StreamFields } from "./fields";
import { LadderField, ladderOf } from "./ladder";
import { LatencyField, latencyOf } from "./latency";
import { Outputs } from "./outputs";
import { RealTimeField, realTimeOf } from "./real-time";
import { SlateField, slateOf } from "./slate";
import { SourceCard } from "./source";
import { StreamKeys } from "./stream-keys";

const COVER = { width: 960, height: 540 };

export function Settings({ stream }: { stream: Stream }): JSX.Element {
  return (
    <div class="stack">
      <Form stream={stream} />
      <StreamKeys stream={stream} />
      <SourceCard stream={stream} />
      <Outputs stream={stream} />
      <Remove stream={stream} />
    </div>
  );
}

function changed(stream: string): void {
  void queries.invalidateQueries({ queryKey: ["stream", stream] });
  void queries.invalidateQueries({ queryKey: ["streams"] });
}

function Form({ stream }: { stream: Stream }): JSX.Element {
  const [problem, setProblem] = useState<unknown>();
  const [state, setState] = useState<"" | "busy" | "saved">("");
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const body = {
      ...fieldsOf(event),
      ...ladderOf(form),
      ...latencyOf(form),
      ...detailsOf(form, stream),
      ...slateOf(form, stream),
      ...realTimeOf(form, stream),
    };
    setState("busy");
    setProblem(undefined);
    try {
      await call("PATCH /v1/streams/{stream}", { path: { stream: stream.id }, body });
      changed(stream.id);
      setState("saved");
    } catch (refused) {
      setProblem(refused);
      setState("");
    }
  };
  return (
    <form class="panel" onSubmit={(event) => void submit(event)} onInput={() => setState("")}>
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
      <LadderField {...stream} />
      <Refusal problem={problem} />
      <div class="actions">
        <button type="submit" class="primary" disabled={state === "busy"}>
          {state === "busy" ? studio.settings.saving : studio.settings.save}
        </button>
        <span role="status" class="soft">
          {state === "saved" ? studio.settings.saved : ""}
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

/** "Add camera": tests an address, and then makes it the source of a stream. */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { call } from "../../api/keystone";
import { cameraTexts as text } from "../../text/cameras";
import { sourceTexts } from "../../text/source";
import { Dialog, FormEnd } from "../../ui/dialog";
import { Icon } from "../../ui/icons";
import { useSite } from "../../ui/site";
import { useWork } from "../../ui/work";
import { changed } from "../stream/changed";
import { LimitFields, limitsOf, setRetention } from "../stream/retention";
import { AddressFields, TestButton, TestResult, useConnection } from "./connection";

/** Without `stream`, it creates a private one. */
export function AddCamera({ stream, onClose }: { stream?: string; onClose: () => void }): JSX.Element {
  const work = useWork();
  const connection = useConnection();
  const { recordings } = useSite();
  // A second attempt uses the stream that the first created.
  const target = useRef(stream);
  const { result } = connection;
  const save = async (form: FormData): Promise<void> => {
    const field = (name: string): string => String(form.get(name) ?? "").trim();
    const body = { title: field("title"), visibility: "private", record: form.has("record") } as const;
    if (target.current && !stream) await call("PATCH /v1/streams/{stream}", { path: { stream: target.current }, body });
    target.current ??= (await call("POST /v1/streams", { body })).stream.id;
    if (body.record) await setRetention(target.current, limitsOf(form));
    await call("PUT /v1/streams/{stream}/source", {
      path: { stream: target.current },
      body: { ...connection.body, zone: field("zone") },
    });
    void changed(target.current);
    onClose();
  };
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    if (result) void work.run(() => save(new FormData(form)));
    else connection.test(form);
  };
  return (
    <Dialog title={text.add} onClose={onClose}>
      <form onSubmit={submit}>
        {!stream && (
          <label>
            {text.name} <span class="hint">{text.nameHint}</span>
            <input name="title" required maxLength={120} pattern=".*\S.*" />
          </label>
        )}
        <AddressFields connection={connection} />
        {!stream && recordings && <RecordingFields />}
        <details>
          <summary>{text.more}</summary>
          <label>
            {sourceTexts.zone} <span class="hint">{sourceTexts.zoneHint}</span>
            <input name="zone" maxLength={64} autocomplete="off" />
          </label>
        </details>
        {result?.failure && <TestButton connection={connection} />}
        <TestResult connection={connection} />
        <FormEnd
          work={{ ...work, busy: work.busy || connection.work.busy }}
          verb={result ? (result.failure ? text.addAnyway : text.add) : text.test}
          onClose={onClose}
        />
      </form>
    </Dialog>
  );
}

function RecordingFields(): JSX.Element {
  const [records, setRecords] = useState(false);
  return (
    <>
      <label class="check">
        <input type="checkbox" name="record" checked={records} onChange={() => setRecords(!records)} /> {text.record}
      </label>
      {records && <LimitFields />}
    </>
  );
}

/** The "Add camera" button among a stream's ways to go live, next to the browser and the encoder. */
export function CameraChoice({ stream }: { stream: string }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" class="way" onClick={() => setOpen(true)}>
        <Icon name="plus" />
        <strong>{text.add}</strong>
        <span class="soft">{text.addMeans}</span>
      </button>
      {isOpen && <AddCamera stream={stream} onClose={() => setOpen(false)} />}
    </>
  );
}

/** Sets, replaces and removes a stream's SRT passphrase. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import { studio } from "../../text/studio";
import { Copy } from "../../ui/copy";
import { Confirm, Dialog, FormEnd } from "../../ui/dialog";
import { State } from "../../ui/parts";
import { useWork } from "../../ui/work";

interface Props {
  stream: string;
  isSet: boolean;
  /** Known only after it was set on this page. */
  passphrase: string | undefined;
  /** Called with the new passphrase, or with none after it was removed. */
  onChange: (passphrase?: string) => void;
}

export function SrtPassphrase({ stream, isSet, passphrase, onChange }: Props): JSX.Element {
  const text = studio.encoder.passphrase;
  const [dialog, setDialog] = useState<"set" | "remove">();
  const close = () => setDialog(undefined);
  const remove = async () => {
    await call("DELETE /v1/streams/{stream}/srt-passphrase", { path: { stream } });
    onChange();
  };
  return (
    <section class="panel stack">
      <div class="head-row">
        <h2>{text.title}</h2>
        <State is={isSet ? text.required : text.notSet} tone={isSet ? "good" : "plain"} />
      </div>
      <p class="soft">{isSet ? text.requiredMeans : text.notSetMeans}</p>
      {passphrase !== undefined && (
        <>
          <p>{text.copyNow}</p>
          <Copy label={studio.outputs.passphrase} value={passphrase} mask={[passphrase]} secret once />
        </>
      )}
      <div class="actions">
        <button type="button" onClick={() => setDialog("set")}>
          {isSet ? text.replace : text.set}
        </button>
        {isSet && (
          <button type="button" onClick={() => setDialog("remove")}>
            {text.remove}
          </button>
        )}
      </div>
      {dialog === "set" && <SetDialog stream={stream} isSet={isSet} onChange={onChange} onClose={close} />}
      {dialog === "remove" && (
        <Confirm title={text.removeAsk} verb={text.remove} act={remove} onClose={close}>
          <p>{text.removeMeans}</p>
        </Confirm>
      )}
    </section>
  );
}

function SetDialog({
  stream,
  isSet,
  onChange,
  onClose,
}: Omit<Props, "passphrase"> & { onClose: () => void }): JSX.Element {
  const text = studio.encoder.passphrase;
  const work = useWork();
  const [typed, setTyped] = useState("");
  const passphrase = typed.trim();
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    return work.run(async () => {
      const body = passphrase ? { passphrase } : {};
      onChange((await call("PUT /v1/streams/{stream}/srt-passphrase", { path: { stream }, body })).passphrase);
      onClose();
    });
  };
  return (
    <Dialog title={isSet ? text.replace : text.set} onClose={onClose}>
      <form onSubmit={(event) => void submit(event)}>
        <label>
          {studio.outputs.passphrase} <span class="hint">{text.hint}</span>
          <input
            name="passphrase"
            value={typed}
            onInput={({ currentTarget }) => setTyped(currentTarget.value)}
            pattern="\s*[!-~]{10,79}\s*"
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
          />
        </label>
        <p class="soft">{text.setMeans}</p>
        <FormEnd work={work} verb={passphrase ? text.save : text.generate} onClose={onClose} />
      </form>
    </Dialog>
  );
}

/** Imports a list of cameras, after showing what will happen to each row. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { queries } from "../../api/queries";
import type { SourceImport } from "../../api/schema";
import { importCameras } from "../../api/sources";
import { cameraTexts as text } from "../../text/cameras";
import { common } from "../../text/common";
import { Dialog } from "../../ui/dialog";
import { Note, Refusal } from "../../ui/notice";
import { Scroll, State } from "../../ui/parts";
import { useWork } from "../../ui/work";

export function ImportCameras({ onClose }: { onClose: () => void }): JSX.Element {
  const work = useWork();
  const [checked, setChecked] = useState<{ csv: ArrayBuffer; plan: SourceImport }>();
  const [rename, setRename] = useState(false);
  const rows = checked?.plan.rows ?? [];
  const valid = rows.some(({ error }) => error) ? [] : rows;
  const count = valid.filter(({ outcome }) => outcome === "new").length;
  const renamable = valid.filter(({ previous_title }) => previous_title).length;
  const check = async (file: File | undefined): Promise<void> => {
    setChecked(undefined);
    setRename(false);
    const csv = await file?.arrayBuffer();
    if (csv) setChecked({ csv, plan: await importCameras(csv, true) });
  };
  const apply = async (csv: ArrayBuffer): Promise<void> => {
    await importCameras(csv, false, rename);
    void queries.invalidateQueries({ queryKey: ["streams"] });
    onClose();
  };
  return (
    <Dialog title={text.import} onClose={onClose}>
      <div class="stack camera-import">
        <p class="soft">{text.importMeans}</p>
        <label>
          {text.file}
          <input
            type="file"
            accept=".csv,.tsv,.txt"
            onClick={({ currentTarget }) => {
              // Choosing the corrected file again must fire `change`.
              currentTarget.value = "";
              setChecked(undefined);
            }}
            onChange={({ currentTarget }) => void work.run(() => check(currentTarget.files?.[0]))}
          />
        </label>
        {checked && <Plan {...checked.plan} />}
        {renamable > 0 && (
          <label class="check">
            <input type="checkbox" checked={rename} onChange={() => setRename(!rename)} />
            {text.renameCount(renamable)}
          </label>
        )}
        <Refusal problem={work.problem} />
      </div>
      <div class="actions end">
        <button type="button" onClick={onClose}>
          {common.cancel}
        </button>
        <button
          type="button"
          class="primary"
          disabled={work.busy || count + (rename ? renamable : 0) === 0}
          onClick={() => checked && void work.run(() => apply(checked.csv))}
        >
          {work.busy ? common.oneMoment : count > 0 ? text.addCount(count) : text.import}
        </button>
      </div>
    </Dialog>
  );
}

function Plan({ rows, ignored_columns }: SourceImport): JSX.Element {
  const invalid = rows.filter(({ error }) => error);
  return (
    <>
      {invalid.length > 0 && <Note tone="bad">{text.invalidCount(invalid.length)}</Note>}
      {rows.every(({ outcome }) => outcome === "exists") && <Note>{text.nothingNew}</Note>}
      {ignored_columns.length > 0 && <Note tone="warn">{text.ignored(ignored_columns.join(", "))}</Note>}
      <Scroll label={text.rows}>
        <ul>
          {(invalid.length > 0 ? invalid : rows).map(({ line, title, server, outcome, previous_title, error }) => (
            <li key={line}>
              <span class="meta">
                <span class="soft">{text.line(line)}</span> <strong>{title}</strong>
                {outcome === "exists" && !previous_title && <State is={text.exists} tone="plain" />}
              </span>
              {previous_title && <span>{text.currentName(previous_title)}</span>}
              <span class={error ? "bad-text" : "soft"}>{error ?? server}</span>
            </li>
          ))}
        </ul>
      </Scroll>
    </>
  );
}

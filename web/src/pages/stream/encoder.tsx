/** Ready-made encoder settings. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Stream } from "../../api/schema";
import { ingest } from "../../api/studio-queries";
import { studio } from "../../text/studio";
import { Copy } from "../../ui/copy";
import { lazy } from "../../ui/lazy";
import { Note, Refusal } from "../../ui/notice";
import { Waiting } from "../../ui/parts";
import { day } from "../../ui/time";
import { useWork } from "../../ui/work";
import { keepKey, useKey } from "./keys";
import { Multitrack } from "./multitrack";
import { type AppLink, NO_KEY, type Recipe, recipes } from "./recipes";
import { SrtPassphrase } from "./srt-passphrase";

const Qr = lazy(() => import("../../ui/qr").then((module) => module.Qr));

export function Encoder({ stream }: { stream: Stream }): JSX.Element {
  const { data, error, refetch } = useQuery(ingest(stream.id));
  const key = useKey(stream.id);
  const [chosen, setChosen] = useState("obs-rtmp");
  const [lastSet, setLastSet] = useState<{ stream: string; passphrase: string | undefined }>();
  const passphrase = lastSet?.stream === stream.id && data?.srt_passphrase_set ? lastSet.passphrase : undefined;
  const changePassphrase = (passphrase?: string) => {
    setLastSet({ stream: stream.id, passphrase });
    const srt_passphrase_set = passphrase !== undefined;
    queries.setQueryData(ingest(stream.id).queryKey, (old) => old && { ...old, srt_passphrase_set });
  };
  if (data === undefined)
    return error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting what={studio.encoder.loading} />;
  const all = recipes(data, stream.title, key, passphrase);
  const recipe = all.find(({ id }) => id === chosen) ?? (all[0] as Recipe);
  return (
    <div class="stack">
      {key === undefined ? (
        <MissingKey stream={stream.id} />
      ) : (
        <Note>
          <p>{studio.encoder.withKey}</p>
        </Note>
      )}
      <fieldset class="segments">
        <legend class="sr">{studio.encoder.program}</legend>
        {all.map(({ id, name }) => (
          <label key={id}>
            <input type="radio" name="program" value={id} checked={id === recipe.id} onChange={() => setChosen(id)} />
            <span>{name}</span>
          </label>
        ))}
      </fieldset>
      <div class="panel recipe">
        <div class="stack">
          <ol>
            {recipe.steps.map((step) => (
              <li key={step}>{step}</li>
            ))}
          </ol>
          {recipe.warning && <Note tone="warn">{recipe.warning}</Note>}
          {recipe.fields.map((field) => (
            <Copy key={`${recipe.id} ${field.label}`} {...field} mask={[key, passphrase]} />
          ))}
        </div>
        {recipe.codes &&
          (key === undefined ? <p class="soft qr-none">{studio.encoder.noCode}</p> : <Codes codes={recipe.codes} />)}
      </div>
      {recipe.id === "obs-rtmp" && <Multitrack />}
      {recipe.usesSrt && (
        <SrtPassphrase
          stream={stream.id}
          isSet={data.srt_passphrase_set}
          passphrase={passphrase}
          onChange={changePassphrase}
        />
      )}
      {data.whip_backup && recipe.backup.length > 0 && (
        <section class="panel stack">
          <h2>{studio.health.encoders.backup}</h2>
          <p class="soft">{studio.encoder.backupMeans}</p>
          {recipe.id !== "obs-whip" && <p class="soft">{studio.encoder.twinMeans}</p>}
          {recipe.backup.map((field) => (
            <Copy key={`${recipe.id} ${field.label}`} {...field} mask={[key, passphrase]} />
          ))}
        </section>
      )}
    </div>
  );
}

/** The server stores only hashes, so it cannot show a key again. An additional key disturbs no encoder that is set up. */
function MissingKey({ stream }: { stream: string }): JSX.Element {
  const { busy, problem, run } = useWork();
  const create = async () => {
    const body = { name: studio.encoder.keyName(day(new Date().toISOString())) };
    const created = await call("POST /v1/streams/{stream}/keys", { path: { stream }, body });
    keepKey(stream, created.stream_key, created.id);
  };
  return (
    <>
      <Note>
        <p>{studio.encoder.noKey(<code>{NO_KEY}</code>)}</p>
        <button type="button" class="small" disabled={busy} onClick={() => void run(create)}>
          {studio.key.create}
        </button>
      </Note>
      <Refusal problem={problem} />
    </>
  );
}

/** One code at a time, so that a camera cannot pick the wrong one. It contains the stream key, so it starts hidden. */
function Codes({ codes }: { codes: AppLink[] }): JSX.Element | null {
  const [chosen, setChosen] = useState<string>();
  const [revealed, setRevealed] = useState(false);
  const code = codes.find(({ label }) => label === chosen) ?? codes[0];
  if (!code) return null;
  return (
    <div class="stack codes">
      <label>
        {studio.encoder.app}
        <select value={code.label} onChange={({ currentTarget }) => setChosen(currentTarget.value)}>
          {codes.map(({ label }) => (
            <option key={label}>{label}</option>
          ))}
        </select>
      </label>
      {revealed && <Qr text={code.url} label={studio.encoder.codeFor(code.label)} />}
      <button type="button" onClick={() => setRevealed(!revealed)}>
        {revealed ? studio.encoder.hideCode : studio.encoder.showCode}
      </button>
      <a class="button" href={code.url}>
        {studio.encoder.openApp}
      </a>
    </div>
  );
}

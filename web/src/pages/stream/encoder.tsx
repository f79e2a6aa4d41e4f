/** Ready settings for programs that publish. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { ingest, queries } from "../../api/queries";
import type { Stream } from "../../api/schema";
import { studio } from "../../text/studio";
import { Copy } from "../../ui/copy";
import { lazy } from "../../ui/lazy";
import { Note, Refusal } from "../../ui/notice";
import { Waiting } from "../../ui/parts";
import { useKey } from "./keys";
import { type AppLink, NO_KEY, type Recipe, recipes } from "./recipes";
import { SrtPassphrase } from "./srt-passphrase";

const Qr = lazy(() => import("../../ui/qr").then((module) => module.Qr));

export function Encoder({ stream }: { stream: Stream }): JSX.Element {
  const { data, error, refetch } = useQuery(ingest(stream.id));
  const key = useKey(stream.id);
  const [chosen, setChosen] = useState("obs-whip");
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
      <Note>
        <p>
          {key === undefined
            ? studio.encoder.noKey(<code>{NO_KEY}</code>, (text) => (
                <a href={`/streams/${stream.id}/settings`}>{text}</a>
              ))
            : studio.encoder.withKey}
        </p>
      </Note>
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
          {recipe.fields.map((field) => (
            <Copy key={`${recipe.id} ${field.label}`} {...field} mask={[key, passphrase]} />
          ))}
        </div>
        {recipe.codes &&
          (key === undefined ? <p class="soft qr-none">{studio.encoder.noCode}</p> : <Codes codes={recipe.codes} />)}
      </div>
      {recipe.usesSrt && data.srt_backup && (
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
          {recipe.backup.map((field) => (
            <Copy key={`${recipe.id} ${field.label}`} {...field} mask={[key, passphrase]} />
          ))}
        </section>
      )}
    </div>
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

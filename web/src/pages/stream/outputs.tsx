/** Restreams to other platforms. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import type { Output, OutputState, Stream } from "../../api/schema";
import { outputs } from "../../api/studio-queries";
import { common } from "../../text/common";
import { outputWarning } from "../../text/outputs";
import { studio } from "../../text/studio";
import { Confirm, Dialog, FormEnd } from "../../ui/dialog";
import { useEditing } from "../../ui/editing";
import { Refusal, words } from "../../ui/notice";
import { State, Waiting } from "../../ui/parts";
import { bitrate } from "../../ui/time";
import { useWork } from "../../ui/work";

/** Servers of well-known platforms. */
const PLATFORMS = {
  YouTube: "rtmps://a.rtmps.youtube.com/live2",
  Twitch: "rtmps://live.twitch.tv/app",
  Facebook: "rtmps://live-api-s.facebook.com:443/rtmp/",
};

const TONES: Record<OutputState, "good" | "warn" | "bad" | "plain"> = {
  off: "plain",
  connecting: "warn",
  live: "good",
  failed: "bad",
};

export function Outputs({ stream }: { stream: Stream }): JSX.Element {
  const text = studio.outputs;
  const { data, error, refetch } = useQuery(outputs(stream.id));
  const { problem, run } = useWork();
  const [adding, setAdding] = useState(false);
  const [editing, setEditing] = useState<Output>();
  const [deleting, setDeleting] = useState<Output>();
  const done = () => {
    setAdding(false);
    setEditing(undefined);
    setDeleting(undefined);
    void refetch();
  };
  const pathOf = ({ id }: Output) => ({ stream: stream.id, output: id });
  const turn = (output: Output) =>
    run(async () => {
      const body = { enabled: !output.enabled };
      await call("PATCH /v1/streams/{stream}/outputs/{output}", { path: pathOf(output), body });
      await refetch();
    });
  return (
    <div class="panel">
      <h2>{text.title}</h2>
      <p class="soft">{text.means}</p>
      {data === undefined &&
        (error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting rows={1} what={common.loading} />)}
      <ul class="plain">
        {data?.items.map((output) => (
          <li key={output.id} class="line wrap">
            <Status output={output} />
            <div class="inline">
              <label class="inline">
                <input type="checkbox" checked={output.enabled} onChange={() => void turn(output)} /> {text.enabled}
              </label>
              <button
                type="button"
                class="small"
                aria-label={text.editWhat(output.name)}
                onClick={() => setEditing(output)}
              >
                {text.edit}
              </button>
              <button
                type="button"
                class="small"
                aria-label={studio.recordings.deleteWhat(output.name)}
                onClick={() => setDeleting(output)}
              >
                {studio.settings.delete}
              </button>
            </div>
          </li>
        ))}
      </ul>
      <Refusal problem={problem} />
      <div class="actions">
        <button type="button" onClick={() => setAdding(true)}>
          {text.add}
        </button>
      </div>
      {adding && <Add stream={stream} onDone={done} />}
      {editing && <Edit stream={stream} output={editing} onDone={done} />}
      {deleting && (
        <Confirm
          title={studio.settings.deleteAsk(deleting.name)}
          verb={studio.settings.delete}
          act={() => call("DELETE /v1/streams/{stream}/outputs/{output}", { path: pathOf(deleting) })}
          onClose={done}
        >
          <p>{text.deleteMeans}</p>
        </Confirm>
      )}
    </div>
  );
}

function Status({ output }: { output: Output }): JSX.Element {
  return (
    <div class="grow">
      <p class="inline">
        <strong>{output.name}</strong>
        {output.state !== "off" && <State is={studio.outputs.states[output.state]} tone={TONES[output.state]} />}
      </p>
      <p class="soft">
        {new URL(output.url).host}
        {output.state === "live" && ` · ${bitrate(output.kbps)}`}
      </p>
      {output.error && <p class="bad-text">{words(output.error)}</p>}
      {output.warnings?.map((warning) => (
        <p key={warning.code} class={warning.severity === "info" ? "soft" : "notice warn"}>
          {outputWarning(warning)}
        </p>
      ))}
    </div>
  );
}

/** Secrets are never read back, so an empty field keeps the stored one. */
function Edit({ stream, output, onDone }: { stream: Stream; output: Output; onDone: () => void }): JSX.Element {
  const text = studio.outputs;
  const work = useWork();
  const [url, setUrl] = useState(output.url);
  const isSrt = url.startsWith("srt:");
  const { form, loaded, changes } = useEditing(output, (fields) => {
    const data = new FormData(fields);
    const field = (name: string) => String(data.get(name) ?? "").trim();
    return { name: field("name"), url, stream_key: field("key"), passphrase: field("passphrase") };
  });
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const body = changes();
    const path = { stream: stream.id, output: output.id };
    if (!body || (await work.run(() => call("PATCH /v1/streams/{stream}/outputs/{output}", { path, body })))) onDone();
  };
  return (
    <Dialog title={text.editWhat(output.name)} onClose={onDone}>
      <form ref={form} onSubmit={(event) => void submit(event)}>
        <label>
          {studio.account.name}
          <input name="name" required maxLength={60} pattern=".*\S.*" defaultValue={loaded.name} />
        </label>
        <label>
          {studio.encoder.server}
          <input
            type="url"
            required
            maxLength={500}
            value={url}
            onInput={({ currentTarget }) => setUrl(currentTarget.value.trim())}
          />
        </label>
        <label>
          {isSrt ? text.streamId : studio.streamKey} <span class="hint">{text.keepHint}</span>
          <input name="key" type="password" maxLength={500} autocomplete="new-password" />
        </label>
        {isSrt && (
          <label>
            {text.passphrase} <span class="hint">{text.keepHint}</span>
            <input name="passphrase" type="password" minLength={10} maxLength={79} autocomplete="new-password" />
          </label>
        )}
        <FormEnd work={work} verb={studio.settings.save} onClose={onDone} />
      </form>
    </Dialog>
  );
}

function Add({ stream, onDone }: { stream: Stream; onDone: () => void }): JSX.Element {
  const text = studio.outputs;
  const work = useWork();
  const [platform, setPlatform] = useState<keyof typeof PLATFORMS | "">("YouTube");
  const [isSrt, setIsSrt] = useState(false);
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const field = (name: string) => String(form.get(name) ?? "").trim();
    const passphrase = field("passphrase");
    const body = {
      name: platform || field("name"),
      url: platform ? PLATFORMS[platform] : field("url"),
      stream_key: field("key"),
      ...(passphrase && { passphrase }),
    };
    if (await work.run(() => call("POST /v1/streams/{stream}/outputs", { path: { stream: stream.id }, body })))
      onDone();
  };
  return (
    <Dialog title={text.add} onClose={onDone}>
      <form onSubmit={(event) => void submit(event)}>
        <label>
          {text.platform}
          <select
            value={platform}
            onChange={({ currentTarget }) => {
              setPlatform(currentTarget.value as typeof platform);
              setIsSrt(false);
            }}
          >
            {Object.keys(PLATFORMS).map((name) => (
              <option key={name} value={name}>
                {name}
              </option>
            ))}
            <option value="">{text.other}</option>
          </select>
        </label>
        {platform === "" && (
          <>
            <label>
              {studio.account.name}
              <input name="name" required maxLength={60} pattern=".*\S.*" />
            </label>
            <label>
              {studio.encoder.server}
              <input
                name="url"
                type="url"
                required
                maxLength={500}
                placeholder={PLATFORMS.YouTube}
                onInput={({ currentTarget }) => setIsSrt(currentTarget.value.trim().startsWith("srt:"))}
              />
            </label>
          </>
        )}
        <label>
          {isSrt ? text.streamId : studio.streamKey} <span class="hint">{text.keyHint}</span>
          <input name="key" type="password" required={platform !== ""} maxLength={500} autocomplete="off" />
        </label>
        {isSrt && (
          <label>
            {text.passphrase} <span class="hint">{text.passphraseHint}</span>
            <input name="passphrase" type="password" minLength={10} maxLength={79} autocomplete="off" />
          </label>
        )}
        <FormEnd work={work} verb={studio.settings.save} onClose={onDone} />
      </form>
    </Dialog>
  );
}

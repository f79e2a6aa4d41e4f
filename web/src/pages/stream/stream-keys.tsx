/** A stream's keys: the main one, which can be replaced, and one for each encoder that has its own. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import type { KeyInfo, Stream } from "../../api/schema";
import { streamKeys } from "../../api/studio-queries";
import { common } from "../../text/common";
import { studio } from "../../text/studio";
import { Copy } from "../../ui/copy";
import { Confirm, Dialog, FormEnd } from "../../ui/dialog";
import { Note, Refusal } from "../../ui/notice";
import { State, Waiting } from "../../ui/parts";
import { ago, day, period } from "../../ui/time";
import { useWork } from "../../ui/work";
import { NewKey } from "./key";
import { isMain, keepKey, revokeKey } from "./keys";

type Asking = { what: "create" | "replace" } | { what: "revoke"; key: KeyInfo };

export function StreamKeys({ stream }: { stream: Stream }): JSX.Element {
  const text = studio.key;
  const { data, error, refetch } = useQuery(streamKeys(stream.id));
  const [asking, setAsking] = useState<Asking>();
  const close = () => {
    setAsking(undefined);
    void refetch();
  };
  return (
    <div class="panel">
      <h2>{text.title}</h2>
      <p class="soft">{text.means}</p>
      <NewKey stream={stream} />
      {data === undefined &&
        (error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting rows={1} what={text.loading} />)}
      <ul class="plain">
        {data?.items.map((key) => (
          <li key={key.id} class="line wrap">
            <div class="grow">
              <p class="inline">
                <strong>{nameOf(key)}</strong>
                {key.in_use && <State is={text.inUse} tone="good" />}
              </p>
              <p class="soft">{uses(key)}</p>
            </div>
            <div class="inline">
              {isMain(key) && (
                <button type="button" class="small" onClick={() => setAsking({ what: "replace" })}>
                  {text.replace}
                </button>
              )}
              <button
                type="button"
                class="small"
                aria-label={text.revokeWhat(nameOf(key))}
                onClick={() => setAsking({ what: "revoke", key })}
              >
                {text.revoke}
              </button>
            </div>
          </li>
        ))}
      </ul>
      <div class="actions">
        <button type="button" onClick={() => setAsking({ what: "create" })}>
          {text.create}
        </button>
        {data && !data.items.some(isMain) && (
          <button type="button" onClick={() => setAsking({ what: "replace" })}>
            {text.createMain}
          </button>
        )}
      </div>
      {asking?.what === "create" && <Create stream={stream} onClose={close} />}
      {asking?.what === "replace" && <Replace stream={stream} onClose={close} />}
      {asking?.what === "revoke" && (
        <Confirm
          title={text.revokeAsk(nameOf(asking.key))}
          verb={text.revoke}
          act={() => revokeKey(stream.id, asking.key)}
          onClose={close}
        >
          <p>{text.revokeMeans}</p>
        </Confirm>
      )}
    </div>
  );
}

const nameOf = ({ name, expires_at }: KeyInfo): string =>
  name ?? (expires_at ? studio.key.oldName : studio.key.mainName);

function uses({ created_at, expires_at, in_use, last_used_at }: KeyInfo): string {
  const text = studio.key;
  const used = in_use ? undefined : last_used_at ? text.used(ago(last_used_at)) : text.unused;
  return [text.created(day(created_at)), used, expires_at && text.expires(day(expires_at))].filter(Boolean).join(" · ");
}

/** Asks for a name, then shows the key. Closing without a copy takes a second press. */
function Create({ stream, onClose }: { stream: Stream; onClose: () => void }): JSX.Element {
  const text = studio.key;
  const work = useWork();
  const [key, setKey] = useState<string>();
  const [copied, setCopied] = useState(false);
  const [warned, setWarned] = useState(false);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const name = String(new FormData(event.currentTarget as HTMLFormElement).get("name") ?? "");
    const path = { stream: stream.id };
    return work.run(async () =>
      setKey((await call("POST /v1/streams/{stream}/keys", { path, body: { name } })).stream_key),
    );
  };
  const mayClose = () => {
    if (key === undefined || copied || warned) return true;
    setWarned(true);
    return false;
  };
  return (
    <Dialog title={key === undefined ? text.create : text.made} onClose={onClose} mayClose={mayClose}>
      {key === undefined ? (
        <form onSubmit={(event) => void submit(event)}>
          <label>
            {studio.account.name}
            <input name="name" required maxLength={60} pattern=".*\S.*" placeholder={text.example} />
          </label>
          <FormEnd work={work} verb={studio.streams.create} onClose={onClose} />
        </form>
      ) : (
        <>
          <div class="stack" onCopy={() => setCopied(true)}>
            <p>{text.anyone}</p>
            <Copy label={studio.streamKey} value={key} mask={[key]} secret onCopied={() => setCopied(true)} />
            {warned && !copied && <Note tone="warn">{text.copyNow}</Note>}
          </div>
          <div class="actions end">
            <button type="button" onClick={() => mayClose() && onClose()}>
              {warned && !copied ? text.closeAnyway : common.watch.done}
            </button>
          </div>
        </>
      )}
    </Dialog>
  );
}

/** The choices for how long the old key stays valid, in seconds. */
const OVERLAPS = [0, 3_600, 86_400, 604_800];

function Replace({ stream, onClose }: { stream: Stream; onClose: () => void }): JSX.Element {
  const text = studio.key;
  const [overlap, setOverlap] = useState(3_600);
  const rotate = async () => {
    const path = { stream: stream.id };
    const made = await call("POST /v1/streams/{stream}:rotate-key", { path, body: { overlap_seconds: overlap } });
    keepKey(stream.id, made.stream_key);
  };
  return (
    <Confirm title={text.replaceAsk} verb={text.createMain} act={rotate} onClose={onClose}>
      <label class="inline">
        {text.oldExpires}
        <select value={String(overlap)} onChange={({ currentTarget }) => setOverlap(Number(currentTarget.value))}>
          {OVERLAPS.map((value) => (
            <option key={value} value={String(value)}>
              {value === 0 ? text.immediately : text.after(period(value))}
            </option>
          ))}
        </select>
      </label>
      <p>{overlap === 0 ? text.stopsNow : text.stopsLater}</p>
    </Confirm>
  );
}

/** The user's API keys, on `/account`. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../api/keystone";
import type { ApiKey, NewApiKey, Scope, User } from "../api/schema";
import { apiKeys } from "../api/studio-queries";
import { common } from "../text/common";
import { studio } from "../text/studio";
import { Copy } from "../ui/copy";
import { Confirm } from "../ui/dialog";
import { Note, Refusal } from "../ui/notice";
import { Waiting } from "../ui/parts";
import { ago, day } from "../ui/time";
import { useWork } from "../ui/work";

const SCOPES: readonly Scope[] = [
  "streams:read",
  "streams:write",
  "tokens:read",
  "tokens:write",
  "sessions:read",
  "sessions:write",
  "events:read",
  "webhooks:read",
  "webhooks:write",
];
const ADMIN_SCOPES: readonly Scope[] = ["nodes:read", "nodes:write"];

export function ApiKeys({ user }: { user: User }): JSX.Element {
  const text = studio.apiKeys;
  const { data, error, refetch } = useQuery(apiKeys);
  const [made, setMade] = useState<NewApiKey>();
  const [creating, setCreating] = useState(false);
  const [revoking, setRevoking] = useState<ApiKey>();
  return (
    <div class="panel">
      <h2>{text.title}</h2>
      <p class="soft">
        {text.means((words) => (
          <a href="/api/docs/" target="_blank" rel="noopener">
            {words}
          </a>
        ))}
      </p>
      {data === undefined &&
        (error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting rows={1} what={text.loading} />)}
      <ul class="plain">
        {data?.items.map((key) => (
          <li key={key.id} class="line wrap">
            <div class="grow">
              <strong>{key.name}</strong>
              <p class="soft">{key.scopes.join(", ")}</p>
              <p class="soft">
                {studio.key.created(day(key.created_at))}
                {" · "}
                {key.last_used_at ? studio.key.used(ago(key.last_used_at)) : studio.key.unused}
              </p>
            </div>
            <button
              type="button"
              class="small"
              aria-label={studio.key.revokeWhat(key.name)}
              onClick={() => setRevoking(key)}
            >
              {studio.key.revoke}
            </button>
          </li>
        ))}
      </ul>
      {made && (
        <Note tone="good">
          <p>{text.keep}</p>
          <Copy label={made.name} value={made.key} mask={[made.key]} secret once />
        </Note>
      )}
      {creating ? (
        <Create
          admin={user.role === "admin"}
          onDone={(key) => {
            setCreating(false);
            setMade(key);
            void refetch();
          }}
        />
      ) : (
        <div class="actions">
          <button type="button" onClick={() => setCreating(true)}>
            {text.create}
          </button>
        </div>
      )}
      {revoking && (
        <Confirm
          title={studio.key.revokeAsk(revoking.name)}
          verb={studio.key.revoke}
          act={() => call("DELETE /v1/auth/api-keys/{key}", { path: { key: revoking.id } })}
          onClose={() => {
            setRevoking(undefined);
            void refetch();
          }}
        >
          <p>{text.revokeMeans}</p>
        </Confirm>
      )}
    </div>
  );
}

function Create({ admin, onDone }: { admin: boolean; onDone: (made?: NewApiKey) => void }): JSX.Element {
  const text = studio.apiKeys;
  const { busy, problem, run } = useWork();
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const given = new FormData(event.currentTarget as HTMLFormElement);
    const body = { name: String(given.get("name") ?? "").trim(), scopes: given.getAll("scopes") as Scope[] };
    return run(async () => onDone(await call("POST /v1/auth/api-keys", { body })));
  };
  return (
    <form onSubmit={(event) => void submit(event)}>
      <label>
        {studio.account.name}
        <input name="name" required maxLength={60} pattern=".*\S.*" placeholder={text.example} />
      </label>
      <fieldset>
        <legend>{text.scopes}</legend>
        <div class="columns">
          {[...SCOPES, ...(admin ? ADMIN_SCOPES : [])].map((scope) => (
            <label key={scope} class="check">
              <input type="checkbox" name="scopes" value={scope} />
              <span class="scope">
                <code>{scope}</code> <span class="soft">{text.scopeMeans[scope]}</span>
              </span>
            </label>
          ))}
        </div>
      </fieldset>
      <p class="soft">{text.noExpiry}</p>
      <Refusal problem={problem} />
      <div class="actions">
        <button type="submit" class="primary" disabled={busy}>
          {busy ? common.oneMoment : text.create}
        </button>
        <button type="button" onClick={() => onDone()}>
          {common.cancel}
        </button>
      </div>
    </form>
  );
}

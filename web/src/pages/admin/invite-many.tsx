/** Invites a list of people, after showing what will happen to each row. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { client } from "../../api/keystone";
import type { UserImport } from "../../api/schema";
import { API_BASE } from "../../config";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { Dialog } from "../../ui/dialog";
import { Note, Refusal, words } from "../../ui/notice";
import { Scroll, State } from "../../ui/parts";
import { useWork } from "../../ui/work";

/** A file is sent unchanged, because control-api detects its encoding. */
type List = string | ArrayBuffer;

async function post(body: List, query: string): Promise<UserImport> {
  const url = new URL(`${API_BASE}/v1/users:import?${query}`, location.href);
  const request = new Request(url, { method: "POST", headers: { "Content-Type": "text/csv" }, body });
  return (await client.fetch(request)).json();
}

export function InviteMany({ onInvited, onClose }: { onInvited: () => unknown; onClose: () => void }): JSX.Element {
  const [result, setResult] = useState<UserImport>();
  const finish = (done: UserImport) => {
    setResult(done);
    onInvited();
  };
  return (
    <Dialog title={admin.invitations.many} onClose={onClose}>
      {result ? <Links {...result} onClose={onClose} /> : <ListForm onDone={finish} onClose={onClose} />}
    </Dialog>
  );
}

function ListForm({ onDone, onClose }: { onDone: (result: UserImport) => void; onClose: () => void }): JSX.Element {
  const text = admin.invitations;
  const { busy, problem, run } = useWork();
  const [checked, setChecked] = useState<{ list: List; plan: UserImport }>();
  const rows = checked?.plan.rows ?? [];
  const count = rows.some(({ error }) => error) ? 0 : rows.filter(({ outcome }) => outcome === "new").length;
  const check = async (list: List | undefined) => {
    setChecked(undefined);
    if (list !== undefined) setChecked({ list, plan: await post(list, "dry_run=true") });
  };
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const data = new FormData(event.currentTarget as HTMLFormElement);
    void run(async () =>
      checked
        ? onDone(await post(checked.list, `watch_only=${data.has("watch_only")}`))
        : check(String(data.get("list"))),
    );
  };
  return (
    <form class="stack invite-many" onSubmit={submit}>
      <p class="soft">{text.means}</p>
      <label>
        {text.list}
        <textarea
          name="list"
          rows={4}
          placeholder={text.example}
          readOnly={busy}
          onInput={() => setChecked(undefined)}
        />
      </label>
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
          onChange={({ currentTarget }) => void run(async () => check(await currentTarget.files?.[0]?.arrayBuffer()))}
        />
      </label>
      <label class="check">
        <input type="checkbox" name="watch_only" />
        {admin.users.watchOnly}
      </label>
      {checked && <Plan {...checked.plan} />}
      <Refusal problem={problem} />
      <div class="actions end">
        <button type="button" onClick={onClose}>
          {common.cancel}
        </button>
        <button type="submit" class="primary" disabled={busy || (checked !== undefined && count === 0)}>
          {busy ? common.oneMoment : count > 0 ? text.invite(count) : text.check}
        </button>
      </div>
    </form>
  );
}

function Plan({ rows }: UserImport): JSX.Element {
  const text = admin.invitations;
  const invalid = rows.filter(({ error }) => error);
  return (
    <>
      {invalid.length > 0 && <Note tone="bad">{text.invalid}</Note>}
      <Scroll label={text.rows}>
        {(invalid.length > 0 ? invalid : rows).map(({ line, email, display_name, outcome, error }) => (
          <p key={`${line} ${email} ${outcome}`}>
            <strong>{error ? text.line(line) : display_name}</strong>{" "}
            <span class={error ? "bad-text" : "soft"}>{error ? words(error) : email}</span>{" "}
            {outcome === "exists" && <State is={text.exists} tone="plain" />}
          </p>
        ))}
      </Scroll>
    </>
  );
}

function Links({ rows, mail_queued, onClose }: UserImport & { onClose: () => void }): JSX.Element {
  const text = admin.invitations;
  const links = rows.flatMap(({ email, url }) => (url ? `${email}\t${url}` : []));
  return (
    <div class="stack">
      <Note tone="good">
        {text.done(links.length)} {mail_queued ? text.mailing : text.passOn}
      </Note>
      <label>
        {text.links}
        <textarea rows={6} readOnly value={links.join("\n")} onFocus={({ currentTarget }) => currentTarget.select()} />
      </label>
      <div class="actions end">
        <button type="button" onClick={onClose}>
          {admin.users.close}
        </button>
      </div>
    </div>
  );
}

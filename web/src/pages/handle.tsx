/** Changes the user's handle, on the account page. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "../api/keystone";
import { ownStreams, queries } from "../api/queries";
import { ownHandle } from "../api/studio-queries";
import { studio } from "../text/studio";
import { useEditing } from "../ui/editing";
import { Refusal } from "../ui/notice";
import { useWork } from "../ui/work";

export function ChangeHandle(): JSX.Element {
  const text = studio.handle;
  const handle = useQuery(ownHandle).data?.handle;
  const streams = useInfiniteQuery(ownStreams).data?.pages.flatMap((page) => page.items) ?? [];
  const address = `${location.host}/@${handle}`;
  const online = streams.some(({ visibility }) => visibility === "public");
  const [saved, setSaved] = useState(false);
  const { busy, problem, run } = useWork();
  const { form, loaded, loads, load, changes } = useEditing(handle, (fields) => ({
    handle: String(new FormData(fields).get("handle")),
  }));
  useEffect(() => {
    if (handle !== loaded) load(handle);
  }, [handle]);
  const save = async (wanted: string): Promise<void> => {
    await call("POST /v1/auth/handle", { body: { handle: wanted } });
    await queries.invalidateQueries({ queryKey: ownHandle.queryKey });
  };
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const wanted = changes()?.handle;
    setSaved(wanted === undefined || (await run(() => save(wanted))));
  };
  return (
    <form class="panel" ref={form} onSubmit={(event) => void submit(event)} onInput={() => setSaved(false)}>
      <h2>{text.title}</h2>
      <p class="soft">{text.means}</p>
      {handle !== undefined && <p>{online ? <a href={`/@${handle}`}>{address}</a> : address}</p>}
      <label>
        {text.name} <span class="hint">{text.rule}</span>
        <input
          key={loads}
          name="handle"
          required
          minLength={3}
          maxLength={30}
          pattern="[A-Za-z0-9][A-Za-z0-9_\-]+[A-Za-z0-9]"
          title={text.rule}
          autocapitalize="none"
          autocomplete="off"
          defaultValue={loaded}
        />
      </label>
      <p class="soft">{text.before}</p>
      <Refusal problem={problem} />
      <div class="actions">
        <button type="submit" disabled={busy}>
          {busy ? studio.settings.saving : studio.settings.save}
        </button>
        <span role="status" class="soft">
          {saved ? studio.settings.saved : ""}
        </span>
      </div>
    </form>
  );
}

/** Changes the user's handle, on the account page. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../api/keystone";
import { ownStreams, queries } from "../api/queries";
import { ownHandle } from "../api/studio-queries";
import { studio } from "../text/studio";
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
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const wanted = String(new FormData(event.currentTarget as HTMLFormElement).get("handle"));
    const done = await run(() => call("POST /v1/auth/handle", { body: { handle: wanted } }));
    if (done) await queries.invalidateQueries({ queryKey: ownHandle.queryKey });
    setSaved(done);
  };
  return (
    <form class="panel" onSubmit={(event) => void submit(event)} onInput={() => setSaved(false)}>
      <h2>{text.title}</h2>
      <p class="soft">{text.means}</p>
      {handle !== undefined && <p>{online ? <a href={`/@${handle}`}>{address}</a> : address}</p>}
      <label>
        {text.name} <span class="hint">{text.rule}</span>
        <input
          key={handle}
          name="handle"
          required
          minLength={3}
          maxLength={30}
          pattern="[A-Za-z0-9][A-Za-z0-9_\-]+[A-Za-z0-9]"
          title={text.rule}
          autocapitalize="none"
          autocomplete="off"
          defaultValue={handle}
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

/** Where the user is signed in, on `/account`: each can be signed out, or all but this one. */
import { useInfiniteQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, client } from "../api/keystone";
import { queries } from "../api/queries";
import type { SignIn } from "../api/schema";
import { signIns } from "../api/studio-queries";
import { go } from "../router";
import { common } from "../text/common";
import { studio } from "../text/studio";
import { Confirm } from "../ui/dialog";
import { Refusal } from "../ui/notice";
import { More, State, Waiting } from "../ui/parts";
import { ago, day } from "../ui/time";
import { useWork } from "../ui/work";

const again = () => queries.invalidateQueries({ queryKey: signIns.queryKey });

export function SignIns(): JSX.Element {
  const text = studio.signIns;
  const query = useInfiniteQuery(signIns);
  const { busy, problem, run } = useWork();
  const [asking, setAsking] = useState(false);
  const all = query.data?.pages.flatMap((page) => page.items) ?? [];
  const others = all.filter((signIn) => !signIn.current);
  const end = (id: string) =>
    run(async () => {
      await call("DELETE /v1/auth/sign-ins/{id}", { path: { id } });
      await again();
    });
  const leave = () => {
    void client.logout().catch(() => undefined);
    go("/");
  };
  return (
    <div class="panel">
      <h2>{text.title}</h2>
      <p class="soft">{text.means}</p>
      {query.data === undefined &&
        (query.error ? (
          <Refusal problem={query.error} again={() => void query.refetch()} />
        ) : (
          <Waiting what={text.loading} />
        ))}
      <ul class="plain">
        {[...all.filter((signIn) => signIn.current), ...others].map((signIn) => (
          <li key={signIn.id} class="line wrap">
            <Device of={signIn} />
            <button
              type="button"
              class="small"
              disabled={busy}
              aria-label={text.signOutOf(text.device(signIn.browser, signIn.system))}
              onClick={() => (signIn.current ? leave() : void end(signIn.id))}
            >
              {common.signOut}
            </button>
          </li>
        ))}
      </ul>
      <More query={query} />
      <Refusal problem={problem} />
      {others.length > 0 && (
        <div class="actions">
          <button type="button" class="danger" onClick={() => setAsking(true)}>
            {text.others}
          </button>
        </div>
      )}
      {asking && (
        <Confirm
          title={text.othersAsk}
          verb={text.others}
          act={async () => {
            await call("DELETE /v1/auth/sign-ins");
            await again();
          }}
          onClose={() => setAsking(false)}
        >
          <p>{text.othersMean}</p>
        </Confirm>
      )}
    </div>
  );
}

function Device({ of: { browser, system, ip, current, created_at, last_used_at } }: { of: SignIn }): JSX.Element {
  const text = studio.signIns;
  return (
    <div class="grow">
      <p class="inline">
        <strong>{text.device(browser, system)}</strong>
        {current && <State is={text.this} tone="good" />}
      </p>
      <p class="soft">
        {[ip, text.since(day(created_at)), !current && text.used(ago(last_used_at))].filter(Boolean).join(" · ")}
      </p>
    </div>
  );
}

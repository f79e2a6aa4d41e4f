/** The colleagues who can run a stream, and handing it over to one of them. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Problem } from "../../../rtc/src/problem";
import { call, isAdmin, owns, useWho } from "../../api/keystone";
import type { Person, Stream } from "../../api/schema";
import { go } from "../../router";
import { eventTexts } from "../../text/event";
import { Confirm } from "../../ui/dialog";
import { Note, Refusal } from "../../ui/notice";
import { State } from "../../ui/parts";
import { useWork } from "../../ui/work";
import { changed } from "../stream/changed";

type Action = "transfer" | "remove";

export function Managers({ stream }: { stream: Stream }): JSX.Element {
  const text = eventTexts.managers;
  const who = useWho();
  const isMe = ({ id }: Person) => who.phase === "in" && who.user.id === id;
  const path = { stream: stream.id };
  const { data, error } = useQuery({
    queryKey: ["stream", stream.id, "managers"],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/managers", { path, signal }),
  });
  const [asking, setAsking] = useState<{ action: Action; person: Person }>();
  const act = async (action: Action, person: Person) => {
    if (action === "transfer")
      await call("POST /v1/streams/{stream}:transfer", { path, body: { email: person.email ?? "" } });
    else await call("DELETE /v1/streams/{stream}/managers/{user}", { path: { ...path, user: person.id } });
    if (isMe(person) && !owns(stream)) go("/streams");
    await changed(stream.id);
  };
  const button = (action: Action, person: Person) => (
    <button type="button" class="small" onClick={() => setAsking({ action, person })}>
      {text[action]}
      <span class="sr"> {person.email}</span>
    </button>
  );
  return (
    <div class="panel">
      <h2>{text.title}</h2>
      <p class="soft">{text.means}</p>
      <ul class="plain">
        <li class="line wrap">
          <strong class="person">{stream.owner_name}</strong>
          <State is={text.owner} tone="plain" />
        </li>
        {data?.items.map((person) => (
          <li key={person.id} class="line wrap">
            <PersonName of={person} />
            <div class="inline">
              {person.pending && <State is={text.pending} tone="warn" />}
              {owns(stream) && (!person.pending || isAdmin()) && button("transfer", person)}
              {(owns(stream) || isMe(person)) && button("remove", person)}
            </div>
          </li>
        ))}
      </ul>
      {owns(stream) && !isAdmin() && data?.items.some(({ pending }) => pending) && (
        <p class="soft">{text.pendingMeans}</p>
      )}
      <Refusal problem={error} />
      {owns(stream) && <Add stream={stream.id} />}
      {asking && (
        <Confirm
          title={text[`${asking.action}Ask`](asking.person.display_name)}
          verb={text[asking.action]}
          act={() => act(asking.action, asking.person)}
          onClose={() => setAsking(undefined)}
        >
          <p>{text[`${asking.action}Means`]}</p>
        </Confirm>
      )}
    </div>
  );
}

export function PersonName({ of }: { of: Person }): JSX.Element {
  return (
    <p class="person grow">
      <strong>{of.display_name}</strong> <span class="soft">{of.email}</span>
    </p>
  );
}

function Add({ stream }: { stream: string }): JSX.Element {
  const text = eventTexts.managers;
  const { busy, problem, run } = useWork();
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const body = { email: String(new FormData(form).get("email")).trim() };
    return run(async () => {
      await call("POST /v1/streams/{stream}/managers", { path: { stream }, body });
      form.reset();
      await changed(stream);
    });
  };
  return (
    <>
      <form class="filter" onSubmit={(event) => void submit(event)}>
        <label class="inline">
          {text.email}
          <input name="email" type="email" required autocomplete="off" />
        </label>
        <button type="submit" disabled={busy}>
          {text.add}
        </button>
      </form>
      {problem instanceof Problem && problem.code === "user-not-found" ? (
        <Note tone="warn">{text.unknown}</Note>
      ) : (
        <Refusal problem={problem} />
      )}
    </>
  );
}

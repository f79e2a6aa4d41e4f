/** The streams that the user has been asked to manage. */
import { useInfiniteQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, useWho } from "../api/keystone";
import { LATER_MS, paged } from "../api/queries";
import type { Stream } from "../api/schema";
import { offerTexts as text } from "../text/offers";
import { Confirm } from "../ui/dialog";
import { Refusal } from "../ui/notice";
import { More } from "../ui/parts";
import { useWork } from "../ui/work";
import { changed } from "./stream/changed";

const offered = paged(
  ["streams", "offered"],
  (cursor, signal) => call("GET /v1/streams", { query: { owner: "offered", limit: 20, cursor }, signal }),
  LATER_MS,
);

async function accept(stream: string): Promise<void> {
  await call("POST /v1/streams/{stream}/managers:accept", { path: { stream } });
  await changed(stream);
}

async function decline(stream: string, user: string): Promise<void> {
  await call("DELETE /v1/streams/{stream}/managers/{user}", { path: { stream, user } });
  await changed(stream);
}

export function Offers(): JSX.Element | null {
  const who = useWho();
  const query = useInfiniteQuery(offered);
  const { busy, problem, run } = useWork();
  const [declining, setDeclining] = useState<Stream>();
  const streams = query.data?.pages.flatMap((page) => page.items) ?? [];
  if (streams.length === 0 || who.phase !== "in") return null;
  return (
    <section class="panel offers">
      <h2>{text.title}</h2>
      <p class="soft">{text.means}</p>
      <Refusal problem={problem} />
      <ul class="plain">
        {streams.map((stream) => (
          <li key={stream.id} class="line wrap">
            <p class="person grow">
              <strong>{stream.title}</strong> <span class="soft">{text.owner(stream.owner_name ?? "")}</span>
            </p>
            <div class="inline">
              <button
                type="button"
                class="small primary"
                disabled={busy}
                onClick={() => void run(() => accept(stream.id))}
              >
                {text.accept}
                <span class="sr"> {stream.title}</span>
              </button>
              <button type="button" class="small" disabled={busy} onClick={() => setDeclining(stream)}>
                {text.decline}
                <span class="sr"> {stream.title}</span>
              </button>
            </div>
          </li>
        ))}
      </ul>
      <More query={query} />
      {declining && (
        <Confirm
          title={text.declineAsk(declining.title)}
          verb={text.decline}
          act={() => decline(declining.id, who.user.id)}
          onClose={() => setDeclining(undefined)}
        >
          <p>{text.declineMeans}</p>
        </Confirm>
      )}
    </section>
  );
}

/** `/@{handle}`: one streamer's live, scheduled and past streams. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { streamer } from "../api/queries";
import { go, useTitle } from "../router";
import { streamerTexts } from "../text/streamer";
import { Cards } from "../ui/card";
import { Refusal } from "../ui/notice";
import { Empty, Head, Waiting, watchPath } from "../ui/parts";
import { Cover } from "../ui/picture";
import { ago, between, span } from "../ui/time";

export function StreamerPage({ handle }: { handle: string }): JSX.Element {
  const { data, error, refetch } = useQuery(streamer(handle));
  useTitle(data?.display_name ?? `@${handle}`);
  // A former handle redirects to the current one.
  useEffect(() => {
    if (data && data.handle !== handle) go(`/@${data.handle}`, true);
  }, [data?.handle]);
  if (data === undefined)
    return (
      <section>
        <Head title={`@${handle}`} />
        {error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting />}
      </section>
    );
  const { display_name, live, scheduled, recent } = data;
  const text = streamerTexts;
  return (
    <section class="stack">
      <div class="streamer">
        <Cover id={data.handle} title={display_name} picture={data.picture} />
        <div>
          <h1>{display_name}</h1>
          <p class="lead">@{data.handle}</p>
        </div>
      </div>
      {live.length > 0 ? (
        <Cards streams={live} named={false} />
      ) : (
        <Empty icon="live" title={text.offline(display_name)}>
          <p>{scheduled.length > 0 ? text.next : text.later}</p>
        </Empty>
      )}
      {scheduled.length > 0 && (
        <>
          <h2>{text.scheduled}</h2>
          <Cards streams={scheduled} named={false} />
        </>
      )}
      {recent.length > 0 && (
        <div class="panel">
          <h2>{text.recent}</h2>
          <ul class="plain">
            {recent.map(({ stream, title, started_at, ended_at }) => (
              <li key={started_at} class="line wrap">
                <a href={watchPath({ id: stream })}>{title}</a>
                <span class="soft">
                  {ago(ended_at)} · {span(between(started_at, ended_at))}
                </span>
              </li>
            ))}
          </ul>
        </div>
      )}
    </section>
  );
}

/** `/streams/{stream}` and what is below it: one of the user's streams. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useWho } from "../../api/keystone";
import { stream as streamQuery } from "../../api/queries";
import type { Stream } from "../../api/schema";
import { type StreamTab, useTitle } from "../../router";
import { common } from "../../text/common";
import { studio } from "../../text/studio";
import { Icon } from "../../ui/icons";
import { lazy } from "../../ui/lazy";
import { Refusal } from "../../ui/notice";
import { Countdown, Head, Since, StreamLamp, Tabs, VisibilityTag, Waiting, watchPath } from "../../ui/parts";
import { useSite } from "../../ui/site";
import { Encoder } from "./encoder";
import { Broadcasts } from "./history";
import { Overview } from "./overview";
import { Recordings } from "./recordings";
import { Settings } from "./settings";
import { Viewers } from "./viewers";

const GoLive = lazy(() => import("../live/golive").then((module) => module.GoLive));

export function StreamPage({ id, tab }: { id: string; tab: StreamTab }): JSX.Element {
  const who = useWho();
  const me = who.phase === "in" ? who.user.id : "";
  const { recordings } = useSite();
  const { data: stream, error, refetch } = useQuery(streamQuery(id, me));
  useTitle(stream?.title);
  if (stream === undefined) {
    return error === null ? (
      <Waiting what={studio.page.loading} />
    ) : (
      <>
        <Head title={studio.page.yours} back={{ href: "/streams", label: common.myStreams }} />
        <Refusal problem={error} again={() => void refetch()} />
      </>
    );
  }
  const base = `/streams/${id}`;
  const tabs: [string, string][] = [
    [base, studio.page.overview],
    [`${base}/live`, common.goLive],
    [`${base}/encoder`, studio.useEncoder],
    [`${base}/viewers`, studio.viewers],
    ...(recordings ? [[`${base}/recordings`, common.recordings.title] as [string, string]] : []),
    [`${base}/history`, studio.page.history],
    [`${base}/settings`, common.settings],
  ];
  return (
    <section>
      <Head title={stream.title} back={{ href: "/streams", label: common.myStreams }}>
        <a class="button" href={watchPath(stream)}>
          <Icon name="live" /> {studio.watch}
        </a>
      </Head>
      <p class="meta under">
        <StreamLamp of={stream} />
        <VisibilityTag of={stream.visibility} />
        {!stream.live && !stream.reconnecting && Date.parse(stream.starts_at ?? "") > Date.now() && (
          <span class="soft">
            <Countdown to={stream.starts_at ?? ""} />
          </span>
        )}
        {stream.live && (
          <span class="soft">
            <a href={`${base}/viewers`}>{common.viewers(stream.live.viewers)}</a> · <Since of={stream.live} />
          </span>
        )}
      </p>
      <Tabs label={studio.page.tabs} tabs={tabs} now={tab === "overview" ? base : `${base}/${tab}`} />
      <Tab stream={stream} tab={tab} />
    </section>
  );
}

function Tab({ stream, tab }: { stream: Stream; tab: StreamTab }): JSX.Element {
  switch (tab) {
    case "overview":
      return <Overview stream={stream} />;
    case "live":
      return <GoLive stream={stream} />;
    case "encoder":
      return <Encoder stream={stream} />;
    case "viewers":
      return <Viewers stream={stream} />;
    case "recordings":
      return <Recordings stream={stream} />;
    case "history":
      return <Broadcasts stream={stream} />;
    case "settings":
      return <Settings stream={stream} />;
  }
}

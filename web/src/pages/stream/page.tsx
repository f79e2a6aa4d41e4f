/** `/streams/{stream}` and its tabs: one of the user's streams. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { manages, useWho } from "../../api/keystone";
import { leave } from "../../api/membership";
import { isDenied, queries, stream as streamQuery } from "../../api/queries";
import type { Source, Stream } from "../../api/schema";
import { source as sourceQuery } from "../../api/sources";
import { type StreamTab, useTitle } from "../../router";
import { cameraLinks } from "../../text/camera-links";
import { common } from "../../text/common";
import { eventTexts } from "../../text/event";
import { studio } from "../../text/studio";
import { hasDraft } from "../../ui/draft";
import { Icon } from "../../ui/icons";
import { lazy } from "../../ui/lazy";
import { Note, Refusal } from "../../ui/notice";
import { Countdown, Head, Since, StreamLamp, Tabs, VisibilityTag, Waiting, watchPath } from "../../ui/parts";
import { useSite } from "../../ui/site";
import { CameraHistory, CameraOverview } from "../cameras/camera";
import { isCamera } from "../cameras/kind";
import { EntryState } from "../cameras/overview";
import { RecordingTag } from "../cameras/recording";
import { Attendance } from "../event/attendance";
import { RehearsalBar } from "../event/rehearsal";
import { Encoder } from "./encoder";
import { Broadcasts } from "./history";
import { Overview } from "./overview";
import { Recordings } from "./recordings";
import { Settings } from "./settings";
import { Viewers } from "./viewers";

const GoLive = lazy(() => import("../live/golive").then((module) => module.GoLive));

const tabNames = (): Record<StreamTab, string> => ({
  overview: studio.page.overview,
  live: studio.page.studio,
  encoder: studio.useEncoder,
  viewers: studio.viewers,
  attendance: eventTexts.attendance.title,
  recordings: common.recordings.title,
  history: studio.page.history,
  settings: common.settings,
});

/** A camera does not offer these. Their addresses still work, for example to set up a backup encoder. */
const BROADCAST_TABS: readonly string[] = ["live", "encoder", "attendance"];

export function StreamPage({ id, tab }: { id: string; tab: StreamTab }): JSX.Element {
  const who = useWho();
  const me = who.phase === "in" ? who.user.id : "";
  const { data: stream, error, refetch } = useQuery(streamQuery(id, me));
  const pulled = useQuery({ ...sourceQuery(id), enabled: stream ? manages(stream) : !error });
  const awaitsSource = pulled.isLoading && !pulled.isFetched && pulled.failureCount === 0;
  // The user may have become a manager since the watch page read the stream as a viewer.
  useEffect(() => {
    leave(id);
    if (stream && !manages(stream)) void queries.resetQueries({ queryKey: ["stream", id, me] });
  }, [id]);
  useTitle(stream && `${tabNames()[tab]} · ${stream.title}`);
  if (stream === undefined || awaitsSource || isDenied(error)) {
    return error === null ? (
      <Waiting what={studio.page.loading} />
    ) : (
      <>
        <Head title={studio.page.yours} back={{ href: "/streams", label: common.myStreams }} />
        <Refusal problem={error} again={() => void refetch()} />
      </>
    );
  }
  return <Page stream={stream} source={pulled.data ?? undefined} tab={tab} draftKey={`${me}.${id}`} />;
}

interface Props {
  stream: Stream;
  source: Source | undefined;
  tab: StreamTab;
  draftKey: string;
}

function Page(props: Props): JSX.Element {
  const { stream, source, tab, draftKey } = props;
  const { recordings } = useSite();
  const camera = isCamera(props);
  const back = camera ? { href: "/cameras", label: cameraLinks.title } : { href: "/streams", label: common.myStreams };
  const base = `/streams/${stream.id}`;
  const pathOf = (name: string) => (name === "overview" ? base : `${base}/${name}`);
  const tabs = Object.entries(tabNames())
    .filter(([name]) => !camera || name === tab || !BROADCAST_TABS.includes(name))
    .filter(([name]) => recordings || name !== "recordings")
    .map(([name, label]): [string, string] => [pathOf(name), label]);
  return (
    <section>
      <Head title={stream.title} back={back}>
        <a class="button" href={watchPath(stream)}>
          <Icon name="live" /> {studio.watch}
        </a>
      </Head>
      <p class="meta under">
        {camera ? <EntryState stream={stream} source={source} /> : <StreamLamp of={stream} />}
        {camera && recordings && <RecordingTag stream={stream} wanted />}
        <VisibilityTag of={stream.visibility} audience={stream.audience} />
        {!stream.live && !stream.reconnecting && Date.parse(stream.starts_at ?? "") > Date.now() && (
          <span class="soft">
            <Countdown to={stream.starts_at ?? ""} />
          </span>
        )}
        {stream.live && !camera && (
          <span class="soft">
            <a href={`${base}/viewers`}>{common.viewers(stream.live.viewers)}</a> · <Since of={stream.live} />
          </span>
        )}
      </p>
      {stream.rehearsal && <RehearsalBar stream={stream} />}
      {manages(stream) ? (
        <>
          {tab !== "settings" && hasDraft(draftKey) && (
            <Note tone="warn">
              <p>
                {eventTexts.unsavedElsewhere} <a href={pathOf("settings")}>{eventTexts.showUnsaved}</a>
              </p>
            </Note>
          )}
          <Tabs label={studio.page.tabs} tabs={tabs} now={pathOf(tab)} />
          <Tab {...props} />
        </>
      ) : (
        <Note>{eventTexts.notManager}</Note>
      )}
    </section>
  );
}

function Tab({ stream, source, tab, draftKey }: Props): JSX.Element {
  const camera = isCamera({ stream, source });
  switch (tab) {
    case "overview":
      return camera ? <CameraOverview stream={stream} /> : <Overview stream={stream} />;
    case "live":
      return <GoLive stream={stream} />;
    case "encoder":
      return <Encoder stream={stream} />;
    case "viewers":
      return <Viewers stream={stream} />;
    case "attendance":
      return <Attendance stream={stream} />;
    case "recordings":
      return <Recordings stream={stream} />;
    case "history":
      return camera ? <CameraHistory stream={stream} /> : <Broadcasts stream={stream} />;
    case "settings":
      return <Settings stream={stream} source={source} draftKey={draftKey} />;
  }
}

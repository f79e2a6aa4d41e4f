/** A camera's overview: picture, timeline, connection and retention. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { owns, useWho } from "../../api/keystone";
import { queries } from "../../api/queries";
import { previewToken, recordings as recordingsOf } from "../../api/recordings";
import type { Stream } from "../../api/schema";
import { previewToken as previewTokenQuery } from "../../api/sources";
import { broadcasts } from "../../api/studio-queries";
import { linked } from "../../play/linked";
import { Stage } from "../../play/stage";
import { type Choice, usePlayer } from "../../play/use-player";
import { cameraTexts as text } from "../../text/cameras";
import { common } from "../../text/common";
import { lazy } from "../../ui/lazy";
import { Refusal } from "../../ui/notice";
import { Empty } from "../../ui/parts";
import { useSite } from "../../ui/site";
import { QuotaExceeded } from "../quota";
import { PreviewOffer } from "../stream/control-room";
import { Health } from "../stream/health";
import { Broadcasts } from "../stream/history";
import { Storage } from "../stream/retention";
import { WatchLink } from "../stream/share";
import { SourceCard } from "../stream/source";
import { RecordingWarning } from "./recording";

const TimelinePanel = lazy(() => import("../timeline/panel").then((module) => module.TimelinePanel));

export function CameraOverview({ stream }: { stream: Stream }): JSX.Element {
  const { recordings } = useSite();
  return (
    <div class="stack">
      {owns(stream) && <QuotaExceeded owner={stream.owner} />}
      {recordings && <RecordingWarning stream={stream} />}
      <div class="camera-overview">
        <Footage stream={stream} />
        <div class="stack">
          <SourceCard stream={stream} brief />
          {recordings && <Storage stream={stream.id} timelineShown />}
        </div>
      </div>
      {stream.live && <Health stream={stream} kind="camera" />}
      <div class="panel">
        <h2>{common.share}</h2>
        <WatchLink stream={stream} />
      </div>
    </div>
  );
}

function Footage({ stream }: { stream: Stream }): JSX.Element {
  const { id, live, on_demand } = stream;
  const who = useWho();
  const canRecord = Boolean(useSite().recordings);
  const list = useInfiniteQuery({ ...recordingsOf(id, who.phase === "in" ? who.user.id : ""), enabled: canRecord });
  const recordings = list.data?.pages.flatMap(({ items }) => items).filter(({ state }) => state !== "failed") ?? [];
  const token = useQuery({ ...previewTokenQuery(id), enabled: recordings.length > 0 });
  const video = useRef<HTMLVideoElement>(null);
  const [choice, setChoice] = useState<Choice>("auto");
  const [turn, setTurn] = useState(0);
  // A player keeps an on-demand source running, so it waits for a click.
  const [isRequested, setRequested] = useState(() => Boolean(linked().start));
  const ready = isRequested || !on_demand;
  const playing = usePlayer(video, {
    ...linked(),
    id,
    choice,
    ready,
    turn,
    stream,
    running: recordings.find(({ state }) => state === "recording")?.id,
    token: () => previewToken(id),
    refresh: () => queries.invalidateQueries({ queryKey: ["stream", id] }, { cancelRefetch: false }),
  });
  const play = (position: number | undefined, origin?: number): void => {
    setRequested(true);
    playing.seeking.play(position, origin);
  };
  const again = (): void => void token.refetch().then(() => setTurn(turn + 1));
  const isDown = !live && !on_demand && !playing.seeking.replay && (!playing.flowing || playing.frozen);
  return (
    <div class="stack">
      {!ready && <PreviewOffer onAccept={() => setRequested(true)} />}
      {isDown && (
        <div class="stage">
          <div class="curtain" role="status">
            <p class="big">{text.noSignal}</p>
          </div>
        </div>
      )}
      <div hidden={!ready || isDown}>
        <Stage video={video} playing={playing} choice={choice} onChoose={setChoice} again={again} preview />
      </div>
      <Refusal problem={list.error ?? token.error} />
      {recordings.length > 0 && token.data && (
        <TimelinePanel
          stream={stream}
          seeking={{ ...playing.seeking, play }}
          token={token.data}
          recordings={recordings}
          complete={!list.hasNextPage}
        />
      )}
      {list.data && recordings.length === 0 && <NoTimeline stream={stream} />}
    </div>
  );
}

function NoTimeline({ stream }: { stream: Stream }): JSX.Element {
  return (
    <div class="panel">
      <div class="head-row">
        <p class="soft grow">{text.noTimeline}</p>
        {!stream.record && (
          <a class="button" href={`/streams/${stream.id}/settings#recording`}>
            {text.startRecording}
          </a>
        )}
      </div>
    </div>
  );
}

/** A camera's broadcasts. It has its own empty state, because the usual one suggests going live from the browser. */
export function CameraHistory({ stream }: { stream: Stream }): JSX.Element {
  const { data } = useInfiniteQuery(broadcasts(stream.id));
  return data?.pages[0]?.items.length === 0 ? (
    <Empty icon="camera" title={text.neverConnected} />
  ) : (
    <Broadcasts stream={stream} />
  );
}

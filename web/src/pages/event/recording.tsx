/** What an event adds to a recording's page: attendance for viewers, and publishing for managers. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX, RefObject } from "preact";
import { useEffect } from "preact/hooks";
import { manages, useWho } from "../../api/keystone";
import { stream as streamQuery } from "../../api/queries";
import { recordings } from "../../api/recordings";
import type { Recording, Stream } from "../../api/schema";
import { source } from "../../api/sources";
import type { Playing } from "../../play/use-player";
import { go } from "../../router";
import { partTexts as text } from "../../text/parts";
import { lazy } from "../../ui/lazy";
import { Note, Refusal } from "../../ui/notice";
import { isCamera } from "../cameras/kind";
import { watchWith } from "./link";
import { firstPart, partsQuery, startOf } from "./parts";
import { Presence } from "./presence";

const PublishReplay = lazy(() => import("./replay").then((module) => module.PublishReplay), null);
const CaptionFiles = lazy(() => import("../transcript/files").then((module) => module.CaptionFiles), null);

interface Props {
  recording: Recording;
  video: RefObject<HTMLVideoElement | null>;
  playing: Playing;
  /** In seconds. */
  playhead: () => number;
}

/**
 * Redirects a user who opens a running event or its replay from the start to the whole event, not just this recording.
 * A link to a position is not redirected.
 */
function useEventStart(stream: Stream | undefined, recording: Recording, me: string): void {
  const query = new URLSearchParams(location.search);
  const isFromStart = stream !== undefined && !query.has("t") && !query.has("rewind");
  const isRunning = isFromStart && Boolean(stream.starts_at) && recording.state === "recording";
  const { data } = useInfiniteQuery({
    ...recordings(recording.stream, me),
    enabled: isRunning,
    refetchInterval: false,
  });
  const first = firstPart(data?.pages[0]?.items ?? [], recording);
  useEffect(() => {
    if (isRunning && first.id !== recording.id) go(watchWith(recording.stream, { t: startOf(first) }), true);
    else if (isFromStart && !manages(stream) && recording.part_of === recording.id)
      go(watchWith(recording.stream, { replay: recording.id }), true);
  }, [isFromStart, isRunning, first.id]);
}

export function EventDetails({ recording, video, playing, playhead }: Props): JSX.Element {
  const who = useWho();
  const me = who.phase === "in" ? who.user.id : "";
  const { data: stream } = useQuery({
    ...streamQuery(recording.stream, me),
    refetchInterval: false,
  });
  const isReady = recording.state === "ready";
  const parts = useQuery({ ...partsQuery(recording.stream, recording.id, me), enabled: manages(stream) && isReady });
  const isPart = Boolean(recording.part_of) || (parts.data?.length ?? 0) > 1;
  const pulled = useQuery({ ...source(recording.stream), enabled: manages(stream) && isReady, refetchInterval: false });
  const isFootage = stream && !recording.draft && isCamera({ stream, source: pulled.data });
  useEventStart(stream, recording, me);
  return (
    <div class="announcement">
      <Presence
        stream={recording.stream}
        video={video}
        playing={playing}
        replay={isReady && playing.way === "recording"}
      />
      {isPart && (
        <Note>
          <p>{text.isPart}</p>
          <a class="button small" href={watchWith(recording.stream, { replay: recording.id })}>
            {text.openWhole}
          </a>
        </Note>
      )}
      {stream && manages(stream) && isReady && (
        <>
          <Refusal problem={parts.error} again={() => void parts.refetch()} />
          {parts.data && !isPart && !isFootage && (
            <PublishReplay stream={stream} parts={[recording]} playhead={playhead} />
          )}
          <CaptionFiles recording={recording} video={video} />
        </>
      )}
      {stream?.summary && stream.replay === recording.id && <p class="summary">{stream.summary}</p>}
    </div>
  );
}

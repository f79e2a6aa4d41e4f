/** What an event adds to a recording's page: attendance for viewers, and publishing for managers. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX, RefObject } from "preact";
import { manages, useWho } from "../../api/keystone";
import { stream as streamQuery } from "../../api/queries";
import type { Recording } from "../../api/schema";
import type { Playing } from "../../play/use-player";
import { lazy } from "../../ui/lazy";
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

export function EventDetails({ recording, video, playing, playhead }: Props): JSX.Element {
  const who = useWho();
  const { data: stream } = useQuery({
    ...streamQuery(recording.stream, who.phase === "in" ? who.user.id : ""),
    refetchInterval: false,
  });
  const isReady = recording.state === "ready";
  return (
    <div class="announcement">
      <Presence
        stream={recording.stream}
        video={video}
        playing={playing}
        replay={isReady && playing.way === "recording"}
      />
      {stream && manages(stream) && isReady && (
        <>
          <PublishReplay stream={stream} recording={recording} playhead={playhead} />
          <CaptionFiles recording={recording} video={video} />
        </>
      )}
      {stream?.summary && stream.replay === recording.id && <p class="summary">{stream.summary}</p>}
    </div>
  );
}

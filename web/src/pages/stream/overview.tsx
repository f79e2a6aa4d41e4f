/** A stream's current status, health and links. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { owns } from "../../api/keystone";
import type { Stream } from "../../api/schema";
import { source } from "../../api/sources";
import { broadcasts } from "../../api/studio-queries";
import { common } from "../../text/common";
import { studio } from "../../text/studio";
import { Icon } from "../../ui/icons";
import { CameraChoice } from "../cameras/add";
import { useMaySetSources } from "../cameras/kind";
import { Capacity } from "../event/capacity";
import { ReplayCard, StartRehearsal } from "../event/rehearsal";
import { QuotaExceeded } from "../quota";
import { ControlRoom } from "./control-room";
import { Ended, endedOnPurpose } from "./ended";
import { Last } from "./history";
import { WatchLink } from "./share";
import { SourceCard } from "./source";

export function Overview({ stream }: { stream: Stream }): JSX.Element {
  const broadcasting = stream.live || stream.reconnecting;
  const saved = useQuery(source(stream.id)).data;
  const hasSource = Boolean(saved);
  // A rehearsal would stop a camera's recording until somebody notices.
  const canRehearse = saved === null;
  const last = useInfiniteQuery({ ...broadcasts(stream.id), enabled: !broadcasting }).data?.pages[0]?.items[0];
  const ended = last && endedOnPurpose(last) ? last : undefined;
  return (
    <div class="stack">
      {owns(stream) && <QuotaExceeded owner={stream.owner} />}
      {stream.expected_viewers && !stream.event_ended_at && (
        <Capacity stream={stream} expected={stream.expected_viewers} />
      )}
      {!broadcasting && ended && !stream.rehearsal && <Ended broadcast={ended} />}
      {!broadcasting && (stream.review_recordings || stream.replay) && <ReplayCard stream={stream} />}
      {broadcasting ? <ControlRoom stream={stream} /> : !hasSource && <Start stream={stream} />}
      {!broadcasting && !stream.rehearsal && canRehearse && <StartRehearsal stream={stream} />}
      {hasSource && <SourceCard stream={stream} />}
      <div class="panel">
        <h2>{common.share}</h2>
        <WatchLink stream={stream} />
      </div>
      {!broadcasting && !ended && <Last stream={stream} />}
    </div>
  );
}

function Start({ stream }: { stream: Stream }): JSX.Element {
  const mayAddCamera = useMaySetSources();
  return (
    <div class="ways">
      <a class="way" href={`/streams/${stream.id}/live`}>
        <Icon name="camera" />
        <strong>{studio.overview.browser}</strong>
        <span class="soft">{studio.overview.browserMeans}</span>
      </a>
      <a class="way" href={`/streams/${stream.id}/encoder`}>
        <Icon name="screen" />
        <strong>{studio.useEncoder}</strong>
        <span class="soft">{studio.overview.encoderMeans}</span>
      </a>
      {mayAddCamera && <CameraChoice stream={stream.id} />}
    </div>
  );
}

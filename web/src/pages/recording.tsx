/** `/watch/{stream}/{recording}`: a past broadcast, or one that is live, from its start. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { manages, useWho } from "../api/keystone";
import { needsAudience, stream as streamQuery } from "../api/queries";
import { recording as recordingQuery } from "../api/recordings";
import type { Recording } from "../api/schema";
import { behind } from "../play/given";
import { linked } from "../play/linked";
import { setPaused } from "../play/pause";
import { statusInterval } from "../play/polling";
import { Stage } from "../play/stage";
import { recordingAt } from "../play/urls";
import { type Choice, usePlayer } from "../play/use-player";
import { useTitle } from "../router";
import { common } from "../text/common";
import { recordingPageTexts } from "../text/recording-page";
import { timeline } from "../text/timeline";
import { Download } from "../ui/download";
import { lazy } from "../ui/lazy";
import { Note, Refusal } from "../ui/notice";
import { Waiting } from "../ui/parts";
import { Length, useRecordingToken } from "../ui/recordings";
import { between, day, position } from "../ui/time";
import { Clip } from "./clip";
import { EventDetails } from "./event/recording";
import { Gate } from "./event/viewer";
import { Transcript } from "./transcript/transcript";

const SharePart = lazy(() => import("./clips/share").then((module) => module.SharePart), null);

/** How far behind live `?rewind` starts. */
const REWIND_S = 20;

/** The maximum number of thumbnails, and their minimum spacing in seconds. */
const SCENES_MAX = 8;
const SCENES_APART = 10;

/** The positions of the thumbnails, in seconds. */
export function scenes(seconds: number): number[] {
  const count = Math.min(SCENES_MAX, Math.floor(seconds / SCENES_APART));
  return count < 2 ? [] : Array.from({ length: count }, (_, at) => Math.floor((at * seconds) / count));
}

export function RecordingPage({ stream, id }: { stream: string; id: string }): JSX.Element {
  const who = useWho();
  const me = who.phase === "in" ? who.user.id : "";
  const { data, error, refetch } = useQuery({ ...recordingQuery(stream, id, me), enabled: who.phase !== "starting" });
  useTitle(data?.title);
  if (needsAudience(error)) return <Gate problem={error} />;
  if (data === undefined)
    return error ? (
      <div class="stack">
        <h1>{common.recordings.title}</h1>
        <Refusal problem={error} again={() => void refetch()} />
      </div>
    ) : (
      <Waiting what={common.recordings.loading} />
    );
  if (data.state === "failed") return <Note tone="bad">{recordingPageTexts.lost}</Note>;
  return <Playback recording={data} me={me} />;
}

function Playback({ recording, me }: { recording: Recording; me: string }): JSX.Element {
  const { id, stream, state } = recording;
  const growing = state === "recording";
  const token = useRecordingToken(recording);
  const latestToken = useRef(token);
  latestToken.current = token;
  // The "Live" button of a growing recording plays the stream on this page.
  const [wasGrowing] = useState(growing);
  const status = useQuery({ ...streamQuery(stream, me, statusInterval), enabled: wasGrowing });
  const video = useRef<HTMLVideoElement>(null);
  const [choice, setChoice] = useState<Choice>("auto");
  const [turn, setTurn] = useState(0);
  const [wide, setWide] = useState(false);
  const rewound = growing && new URLSearchParams(location.search).has("rewind");
  const { start, audio = null } = linked(id);
  const playing = usePlayer(video, {
    id: stream,
    choice,
    turn,
    ready: token.ready,
    token: async () => latestToken.current.value,
    stream: status.data,
    refresh: () => status.refetch({ cancelRefetch: false }),
    running: growing ? id : undefined,
    audio,
    start: {
      id,
      position: rewound ? -REWIND_S : (start?.position ?? 0),
      length: recording.duration_ms / 1000,
      pending: state !== "ready",
    },
  });
  const { replay, play } = playing.seeking;
  const playFrom = (at: number): void => {
    play(at);
    if (video.current) setPaused(video.current, false);
    video.current?.closest(".stage")?.scrollIntoView({ block: "nearest" });
  };
  const playhead = () => Math.max(0, replay?.position ?? between(recording.started_at, undefined));
  return (
    <article class={wide ? "watch theatre" : "watch"}>
      <Stage
        video={video}
        playing={playing}
        choice={choice}
        onChoose={setChoice}
        again={() => setTurn(turn + 1)}
        theatre={() => setWide(!wide)}
      />
      {state === "ready" && token.ready && (
        <div class="scenes">
          {scenes(recording.duration_ms / 1000).map((at) => (
            <button
              key={at}
              type="button"
              aria-label={recordingPageTexts.playFrom(position(at))}
              onClick={() => playFrom(at)}
            >
              <img src={recordingAt(recording, "jpg", token.value, at)} alt="" loading="lazy" />
              {position(at)}
            </button>
          ))}
        </div>
      )}
      <Details
        recording={recording}
        mp4={token.ready ? recordingAt(recording, "mp4", token.value) : undefined}
        playhead={playhead}
      />
      <Transcript recording={recording} playhead={playhead()} onSeek={playFrom} />
      <EventDetails recording={recording} video={video} playing={playing} playhead={playhead} />
    </article>
  );
}

function Details({
  recording,
  mp4,
  playhead,
}: {
  recording: Recording;
  /** `undefined` until a private recording has its token. */
  mp4: string | undefined;
  playhead: () => number;
}): JSX.Element {
  const who = useWho();
  const { data: stream } = useQuery({
    ...streamQuery(recording.stream, who.phase === "in" ? who.user.id : ""),
    refetchInterval: false,
  });
  const [clipping, setClipping] = useState(false);
  const length = recording.state === "ready" ? recording.duration_ms / 1000 : Number.POSITIVE_INFINITY;
  return (
    <>
      <header class="watch-head">
        <div>
          <h1>{recording.title}</h1>
          <p class="meta soft">
            {day(recording.started_at)} · <Length of={recording} />
          </p>
        </div>
        <div class="actions">
          <a class="button" href={`/watch/${recording.stream}${behind()}`}>
            {recordingPageTexts.toStream}
          </a>
          {recording.next && (
            <a class="button" href={`/watch/${recording.stream}/${recording.next}${behind()}`}>
              {timeline.next}
            </a>
          )}
          {mp4 && (
            <Download class="button" href={mp4}>
              {common.recordings.download}
            </Download>
          )}
          <button type="button" aria-expanded={clipping} onClick={() => setClipping(!clipping)}>
            {common.recordings.clip}
          </button>
        </div>
      </header>
      {clipping && mp4 && (
        <Clip
          mp4={mp4}
          length={length}
          playhead={playhead}
          share={(range) => manages(stream) && <SharePart recording={recording} range={range} />}
        />
      )}
    </>
  );
}

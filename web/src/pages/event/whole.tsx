/** `/watch/{stream}?replay={recording}`: all recordings of an event in one player, without the breaks. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { manages, useWho } from "../../api/keystone";
import { stream as streamQuery } from "../../api/queries";
import { recording as recordingQuery } from "../../api/recordings";
import { behind } from "../../play/given";
import { linked } from "../../play/linked";
import { setPaused } from "../../play/pause";
import { Stage } from "../../play/stage";
import { recordingAt, timelineAt } from "../../play/urls";
import { usePlayer } from "../../play/use-player";
import { useTitle } from "../../router";
import { common } from "../../text/common";
import { partTexts as text } from "../../text/parts";
import { recordingPageTexts } from "../../text/recording-page";
import { Download } from "../../ui/download";
import { lazy } from "../../ui/lazy";
import { Note, Refusal } from "../../ui/notice";
import { Waiting } from "../../ui/parts";
import { day, position, span } from "../../ui/time";
import { usePartsToken } from "../transcript/query";
import { Transcript } from "../transcript/transcript";
import { endOf, isUnfinished, lengthOf, locate, offsetOf, type Parts, partsQuery, startOf } from "./parts";
import { Presence } from "./presence";

const PublishReplay = lazy(() => import("./replay").then((module) => module.PublishReplay), null);

export function WholeEvent({ stream, id }: { stream: string; id: string }): JSX.Element {
  const who = useWho();
  const me = who.phase === "in" ? who.user.id : "";
  // Reading it gets a member of a public stream's audience the token for its private replay.
  const named = useQuery({ ...recordingQuery(stream, id, me), enabled: who.phase !== "starting" });
  const { data, error, refetch } = useQuery({ ...partsQuery(stream, id, me), enabled: named.isFetched });
  const [first, ...rest] = data ?? [];
  useTitle(first?.title);
  if (first?.state === "ready" && !rest.some(isUnfinished))
    return <Playback key={`${first.id} ${rest.length}`} parts={[first, ...rest]} me={me} />;
  if (!data && !error) return <Waiting what={common.recordings.loading} />;
  return (
    <div class="stack">
      <h1>{first?.title ?? common.recordings.title}</h1>
      {first && <Note>{first.state === "failed" ? recordingPageTexts.lost : text.unfinished}</Note>}
      <Refusal problem={error} again={() => void refetch()} />
    </div>
  );
}

function Playback({ parts, me }: { parts: Parts; me: string }): JSX.Element {
  const [first] = parts;
  const { data: stream } = useQuery({ ...streamQuery(first.stream, me), refetchInterval: false });
  const token = usePartsToken(parts);
  const latest = useRef(token);
  latest.current = token;
  const video = useRef<HTMLVideoElement>(null);
  const [turn, setTurn] = useState(0);
  const range = { from: startOf(first), to: endOf(parts.at(-1) ?? first) };
  const url = (kind: "m3u8" | "mp4" | "jpg"): string => timelineAt(first, kind, latest.current.value, range);
  const thumbnail = (seconds: number): string => {
    const { part, ms } = locate(parts, 1000 * seconds);
    return recordingAt(part, "jpg", latest.current.value, Math.floor(ms / 1000));
  };
  const { start, audio = null } = linked(first.id);
  const playing = usePlayer(video, {
    id: first.stream,
    choice: "hls",
    turn,
    audio,
    ready: token.ready,
    token: async () => latest.current.value,
    stream: undefined,
    refresh: () => undefined,
    start: start && { ...start, thumbnail, clip: () => ({ ...range, hls: url("m3u8"), picture: url("jpg") }) },
  });
  const playhead = (): number => playing.seeking.replay?.position ?? 0;
  const playFrom = (seconds: number): void => {
    playing.seeking.play(seconds);
    if (video.current) setPaused(video.current, false);
    video.current?.closest(".stage")?.scrollIntoView({ block: "nearest" });
  };
  return (
    <article class="watch">
      <Stage video={video} playing={playing} choice="hls" onChoose={() => undefined} again={() => setTurn(turn + 1)} />
      <Heading parts={parts} mp4={token.ready ? url("mp4") : undefined} />
      <Transcript recording={first} later={parts.slice(1)} playhead={playhead()} onSeek={playFrom} />
      <div class="announcement">
        <Presence stream={first.stream} video={video} playing={playing} replay />
        {stream && manages(stream) && (
          <>
            <PublishReplay stream={stream} parts={parts} playhead={playhead} />
            <PartList parts={parts} />
          </>
        )}
        {stream?.summary && parts.some(({ id }) => id === stream.replay) && <p class="summary">{stream.summary}</p>}
      </div>
    </article>
  );
}

function Heading({ parts, mp4 }: { parts: Parts; mp4: string | undefined }): JSX.Element {
  const [{ stream, title, started_at }] = parts;
  return (
    <header class="watch-head">
      <div>
        <h1>{title}</h1>
        <p class="meta soft">
          {day(started_at)} · {span(lengthOf(parts) / 1000)}
        </p>
      </div>
      <div class="actions">
        <a class="button" href={`/watch/${stream}${behind()}`}>
          {recordingPageTexts.toStream}
        </a>
        {mp4 && (
          <Download class="button" href={mp4}>
            {common.recordings.download}
          </Download>
        )}
      </div>
    </header>
  );
}

function PartList({ parts }: { parts: Parts }): JSX.Element {
  return (
    <section class="panel">
      <h2>{common.recordings.title}</h2>
      <p class="soft">{text.partsMean}</p>
      <ol class="plain">
        {parts.map((part, index) => (
          <li key={part.id} class="line wrap">
            <a href={`/watch/${part.stream}/${part.id}`}>{text.part(index + 1)}</a>
            <span class="soft">
              {position(offsetOf(parts, part) / 1000)} – {position((offsetOf(parts, part) + part.duration_ms) / 1000)}
            </span>
          </li>
        ))}
      </ol>
    </section>
  );
}

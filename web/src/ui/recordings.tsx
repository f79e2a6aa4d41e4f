/** The watch page's list of recordings, and the play token, duration and thumbnail that other pages use too. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { call, manages, useWho } from "../api/keystone";
import { knownStream, previewToken, recordings as recordingsQuery } from "../api/recordings";
import type { Recording, Stream } from "../api/schema";
import { credential } from "../play/credential";
import { behind } from "../play/given";
import { recordingAt } from "../play/urls";
import type { Seeking } from "../play/use-player";
import { common } from "../text/common";
import { useLanguage } from "../text/language";
import { timeline } from "../text/timeline";
import { lazy } from "./lazy";
import { Lamp, More, Ticking, VisibilityTag } from "./parts";
import { Cover, Picture } from "./picture";
import { between, day, span } from "./time";
import { useVisible } from "./visible";

const TimelinePanel = lazy(() => import("../pages/timeline/panel").then((module) => module.TimelinePanel));

/** How often the play token for recordings is renewed. */
const TOKEN_MS = 3_600_000;
const LIST_INTERVAL_MS = 5_000;

interface PlayToken {
  ready: boolean;
  value: string | undefined;
}

/**
 * The token for a stream's recordings; most need none. `whole`: a manager gets one that also plays what viewers cannot.
 * Otherwise administrators get one only if they need it, because it is audited.
 */
export function usePlayToken(stream: string, whole = false): PlayToken {
  const who = useWho();
  const me = who.phase === "in" ? who.user.id : undefined;
  const wantsPreview = whole && behind() === "";
  const load = () => call("GET /v1/streams/{stream}", { path: { stream } });
  const { data, isFetched } = useQuery({
    queryKey: ["play-token", stream, me, wantsPreview],
    queryFn: async () => {
      if (wantsPreview && me && manages(await knownStream(stream, me))) return previewToken(stream);
      return (await credential(stream, me, "hls", load)) ?? null;
    },
    enabled: who.phase !== "starting",
    staleTime: TOKEN_MS,
    refetchInterval: TOKEN_MS,
    retry: false,
  });
  return { ready: isFetched, value: data ?? undefined };
}

export const useRecordingToken = (recording: Recording): PlayToken =>
  usePlayToken(recording.stream, Boolean(recording.private || recording.draft || recording.trim));

/** A recording's duration, which ticks while it is in progress. */
export function Length({ of }: { of: Recording }): JSX.Element {
  if (of.state === "recording") return <Ticking text={() => span(between(of.started_at, undefined))} />;
  return <>{of.state === "ready" ? span(of.duration_ms / 1000) : common.recordings.saving}</>;
}

/** A recording in progress uses its stream's live thumbnail. */
export function RecordingPicture({
  of,
  token,
  once = false,
}: {
  of: Recording;
  token: string | undefined;
  once?: boolean;
}): JSX.Element {
  const [missing, setMissing] = useState(false);
  const { id, stream, title, state } = of;
  if (state === "recording") return <Picture id={stream} title={title} token={token} once={once} />;
  if (missing) return <Cover id={stream} title={title} />;
  return <Thumbnail src={recordingAt({ stream, id }, "jpg", token)} onError={() => setMissing(true)} />;
}

/**
 * Loads once it is in the viewport. `loading="lazy"` would load several screens ahead, and the edge decodes video for
 * each thumbnail, which delays the player's start.
 */
function Thumbnail({ src, onError }: { src: string; onError: () => void }): JSX.Element {
  const image = useRef<HTMLImageElement>(null);
  const wasVisible = useRef(false);
  wasVisible.current = useVisible(image) || wasVisible.current;
  return <img ref={image} class="picture" src={wasVisible.current ? src : undefined} alt="" onError={onError} />;
}

function RecordingCard({ of, token }: { of: Recording; token: string | undefined }): JSX.Element {
  return (
    <li class="card">
      <a href={`/watch/${of.stream}/${of.id}${behind()}`}>
        <div class="card-picture">
          <RecordingPicture of={of} token={token} once />
          {of.state === "recording" && <Lamp on label={common.recordings.fromStart} />}
          <span class="card-note">
            <Length of={of} />
          </span>
        </div>
        <span class="title">{of.title}</span>
      </a>
      <span class="soft">
        {day(of.started_at)} {of.private && <VisibilityTag of="private" />}
      </span>
    </li>
  );
}

/** The stream's recordings, if any, below the player. `onRunning` receives the one in progress. */
export function PastRecordings({
  stream,
  seeking,
  onRunning,
}: {
  stream: Stream;
  /** The player that the timeline controls. */
  seeking: Seeking;
  onRunning: (id: string | undefined) => void;
}): JSX.Element | null {
  const who = useWho();
  // The list is read again when this changes.
  const version = stream.recordings_version;
  const token = usePlayToken(stream.id);
  const query = useInfiniteQuery({
    ...recordingsQuery(stream.id, who.phase === "in" ? who.user.id : ""),
    enabled: who.phase !== "starting",
    refetchInterval: ({ state }) => state.error !== null && LIST_INTERVAL_MS,
  });
  const listed = useRef(version);
  useEffect(() => {
    if (query.isFetching || listed.current === version) return;
    listed.current = version;
    void query.refetch();
  }, [version, query.isFetching]);
  const all = query.data?.pages.flatMap((page) => page.items).filter(({ state }) => state !== "failed") ?? [];
  const running = all.find(({ state }) => state === "recording")?.id;
  useEffect(() => onRunning(running), [running]);
  const [chosen, setChosen] = useState<boolean>();
  // A stream whose recordings roll over is searched by time, not by title.
  const hasTimeline = chosen ?? (new URLSearchParams(location.search).has("t") || all.some(({ next }) => next));
  const language = useLanguage();
  // The player renders this component again whenever its position changes.
  const cards = useMemo(
    () => all.map((one) => <RecordingCard key={one.id} of={one} token={token.value} />),
    [query.data, token.value, language],
  );
  if (all.length === 0 || !token.ready) return null;
  return (
    <section class="stack">
      {hasTimeline && (
        <TimelinePanel
          stream={stream}
          seeking={seeking}
          token={token.value}
          recordings={all}
          complete={!query.hasNextPage}
        />
      )}
      <div class="watch-head">
        <h2>{common.recordings.title}</h2>
        <button type="button" aria-expanded={hasTimeline} onClick={() => setChosen(!hasTimeline)}>
          {timeline.title}
        </button>
      </div>
      <ul class="cards">{cards}</ul>
      <More query={query} />
    </section>
  );
}

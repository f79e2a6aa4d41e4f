/**
 * `/watch/{stream}`: the player and the stream's details. A private stream's link also has a credential
 * (`play/given.ts`).
 */
import { type UseQueryResult, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { call, manages, useWho } from "../api/keystone";
import { hasJoined, leave } from "../api/membership";
import { needsAudience, stream as streamQuery } from "../api/queries";
import type { Stream } from "../api/schema";
import { credential } from "../play/credential";
import { behind, currentToken, forgetToken } from "../play/given";
import { useLinkCheck } from "../play/link-check";
import { linked } from "../play/linked";
import { statusInterval } from "../play/polling";
import { Stage } from "../play/stage";
import { type Choice, type Playing, usePlayer } from "../play/use-player";
import { useTitle } from "../router";
import { common } from "../text/common";
import { Icon } from "../ui/icons";
import { lazy } from "../ui/lazy";
import { Note } from "../ui/notice";
import { Since, Streamer, StreamLamp, VisibilityTag } from "../ui/parts";
import { pictureAt } from "../ui/picture";
import { useSite } from "../ui/site";

const Listener = lazy(() => import("../api/news").then((module) => module.Listener), null);
const Share = lazy(() => import("./watch-share").then((module) => module.Share));
const PastRecordings = lazy(() => import("../ui/recordings").then((module) => module.PastRecordings));

const event = () => import("./event/viewer");
const Gate = lazy(() => event().then((module) => module.Gate));
const Announcement = lazy(() => event().then((module) => module.Announcement), null);
const Replay = lazy(() => event().then((module) => module.WholeEvent));
const SidePanel = lazy(() => event().then((module) => module.SidePanel), null);
const ReplayOffer = lazy(() => event().then((module) => module.ReplayOffer), null);

export function Watch({ id }: { id: string }): JSX.Element {
  const who = useWho();
  const status = useQuery({
    ...streamQuery(id, who.phase === "in" ? who.user.id : "", statusInterval),
    enabled: who.phase !== "starting",
  });
  const replay = new URLSearchParams(location.search).get("replay");
  // Any other refusal stops nothing: another issuer's token plays a stream whose status it cannot read.
  return needsAudience(status.error) && !currentToken() ? (
    <Gate problem={status.error} />
  ) : replay ? (
    <Replay stream={id} id={replay} />
  ) : (
    <Page id={id} status={status} />
  );
}

function Page({ id, status }: { id: string; status: UseQueryResult<Stream> }): JSX.Element {
  const who = useWho();
  const { recordings, panel } = useSite();
  const me = who.phase === "in" ? who.user.id : undefined;
  const { data: stream, dataUpdatedAt: readAt, refetch } = status;
  const video = useRef<HTMLVideoElement>(null);
  const [choice, setChoice] = useState<Choice>("auto");
  const [turn, setTurn] = useState(0);
  const [wide, setWide] = useState(false);
  const [sharing, setSharing] = useState(false);
  const [running, setRunning] = useState<string>();
  const playing = usePlayer(video, {
    ...linked(),
    id,
    choice,
    stream,
    readAt,
    running,
    refresh: () => refetch({ cancelRefetch: false }),
    ready: who.phase !== "starting",
    turn: `${turn} ${me}`,
    // A fresh request without the link's token, because a cached response does not prove that the link is still valid.
    token: (way) => credential(id, me, way, () => call("GET /v1/streams/{stream}", { path: { stream: id } })),
  });
  const again = useLinkCheck(
    playing,
    () => setTurn(turn + 1),
    () => [forgetToken(), leave(id)].includes(true),
  );
  const unknown = isRefused(playing, 404) ? common.watch.notFound : common.watch.private;
  const title = stream?.title ?? (playing.state.state !== "refused" ? common.watch.stream : unknown);
  useTitle(title);
  const refused = isRefused(playing, 401, 403, 404);
  const wayOut = isRefused(playing, 404) ? (
    <a class="button primary" href="/">
      {common.browse}
    </a>
  ) : (
    who.phase === "out" &&
    isRefused(playing, 401, 403) && (
      <a class="button primary" href={`/signin#/watch/${id}`}>
        {common.signIn}
      </a>
    )
  );
  const share = () => {
    const touch = matchMedia("(pointer: coarse)").matches && !needsLink(stream);
    if (touch && navigator.share) void navigator.share({ title, url: watchLink(id) }).catch(() => undefined);
    else setSharing(true);
  };
  return (
    <article class={wide ? "watch theatre" : "watch"}>
      {stream?.replay && !stream.live && !stream.reconnecting && !playing.flowing && !refused && (
        <ReplayOffer stream={stream} />
      )}
      <Stage
        video={video}
        playing={playing}
        choice={choice}
        onChoose={setChoice}
        onRefused={wayOut}
        startsAt={stream?.starts_at}
        poster={stream?.picture && pictureAt(stream.picture)}
        again={again}
        theatre={() => setWide(!wide)}
      />
      {playing.blocked && (
        <Note tone="warn">
          <p>{common.watch.behind}</p>
          <button type="button" class="small" onClick={() => setTurn(turn + 1)}>
            {common.watch.tryRealTime}
          </button>
        </Note>
      )}
      <header class="watch-head">
        <div>
          <h1>{title}</h1>
          {(stream || playing.flowing) && (
            <About stream={stream} live={playing.flowing && playing.way !== "recording"} />
          )}
        </div>
        {!refused && (stream?.visibility !== "private" || manages(stream)) && (
          <button type="button" onClick={share}>
            <Icon name="share" /> {common.share}
          </button>
        )}
      </header>
      {stream && <Announcement stream={stream} video={video} playing={playing} />}
      {recordings && stream && <PastRecordings stream={stream} seeking={playing.seeking} onRunning={setRunning} />}
      {manages(stream) && <Listener />}
      {panel && <SidePanel id={id} />}
      {sharing && (
        <Share
          id={id}
          link={watchLink(id)}
          privateStream={needsLink(stream) ? stream : undefined}
          onClose={() => setSharing(false)}
        />
      )}
    </article>
  );
}

function isRefused({ state }: Playing, ...statuses: number[]): boolean {
  return state.state === "refused" && statuses.includes(state.problem.status);
}

function About({ stream, live }: { stream: Stream | undefined; live: boolean }): JSX.Element {
  return (
    <p class="meta">
      {stream && (
        <strong>
          <Streamer of={stream} />
        </strong>
      )}
      <StreamLamp of={stream} playing={live} />
      {stream && stream.visibility !== "public" && (
        <VisibilityTag of={stream.visibility} audience={stream.audience ?? hasJoined(stream.id)} />
      )}
      {stream?.live && (
        <span class="soft">
          <span data-figure="viewers">{common.viewers(stream.live.viewers)}</span> · <Since of={stream.live} />
        </span>
      )}
    </p>
  );
}

const watchLink = (id: string): string => `${location.origin}/watch/${id}${behind()}`;

/** Others cannot open a private stream by its plain URL. */
const needsLink = (stream: Stream | undefined): stream is Stream => stream?.visibility === "private" && behind() === "";

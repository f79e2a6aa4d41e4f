/** `/watch/{stream}?clip=CODE`: one clip, for anyone with the link. The link gives no right to the stream, so nothing here asks for it. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { Problem } from "../../../rtc/src/problem";
import { call } from "../../api/keystone";
import type { OpenedClip } from "../../api/schema";
import { useLinkCheck } from "../../play/link-check";
import { Stage } from "../../play/stage";
import { usePlayer } from "../../play/use-player";
import { useTitle } from "../../router";
import { clip as clipText } from "../../text/clip";
import { clipPageTexts as text } from "../../text/clip-page";
import { common } from "../../text/common";
import { Download } from "../../ui/download";
import { Refusal } from "../../ui/notice";
import { Waiting } from "../../ui/parts";
import { day } from "../../ui/time";
import { exactPeriod } from "./period";

/** The clip's URLs are valid for 12 hours at most. */
const RENEWAL_INTERVAL_MS = 3_600_000;

const isInvalid = (problem: unknown): boolean => problem instanceof Problem && problem.code === "link-invalid";

export function ClipPage({ stream, code }: { stream: string; code: string }): JSX.Element {
  const { data, error, refetch } = useQuery({
    queryKey: ["clip", stream, code],
    queryFn: ({ signal }) =>
      call("POST /v1/streams/{stream}/clips:open", { path: { stream }, body: { code }, signal, anonymous: true }),
    staleTime: RENEWAL_INTERVAL_MS,
    refetchInterval: ({ state }) => !isInvalid(state.error) && RENEWAL_INTERVAL_MS,
  });
  useTitle(isInvalid(error) ? text.invalid : data?.title);
  if (isInvalid(error))
    return (
      <section class="narrow">
        <h1>{text.invalid}</h1>
        <p class="lead">{text.invalidWhy}</p>
      </section>
    );
  if (data) return <Playback key={data.id} stream={stream} clip={data} reopen={refetch} />;
  if (!error) return <Waiting what={text.loading} />;
  return (
    <div class="stack">
      <h1>{common.recordings.clip}</h1>
      <Refusal problem={error} again={() => void refetch()} />
    </div>
  );
}

interface Props {
  stream: string;
  clip: OpenedClip;
  /** Gets new URLs, or finds that the link has ended. */
  reopen: () => Promise<unknown>;
}

function Playback({ stream, clip, reopen }: Props): JSX.Element {
  const video = useRef<HTMLVideoElement>(null);
  const latest = useRef(clip);
  latest.current = clip;
  const [turn, setTurn] = useState(0);
  const playing = usePlayer(video, {
    id: stream,
    choice: "hls",
    turn,
    ready: true,
    token: async () => undefined,
    stream: undefined,
    refresh: () => undefined,
    start: { id: clip.id, position: 0, clip: () => latest.current },
  });
  const restart = (): void => void reopen().then(() => setTurn(turn + 1));
  const again = useLinkCheck(playing, restart, () => true);
  return (
    <article class="watch">
      <Stage
        video={video}
        playing={playing}
        choice="hls"
        onChoose={() => undefined}
        poster={clip.picture}
        again={again}
      />
      <header class="watch-head">
        <div>
          <h1>{clip.title}</h1>
          <p class="soft">{exactPeriod(clip.from, clip.to)}</p>
          <p class="soft">{text.expires(day(clip.expires_at))}</p>
        </div>
        <div class="actions">
          <Download class="button" href={clip.mp4}>
            {clipText.download}
          </Download>
        </div>
      </header>
    </article>
  );
}

/** What `<keystone-player>` renders: the watch page's player, or a start screen. */
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { PlayerElementError } from "../../rtc/src/element";
import { StartScreen, useEmbedded } from "../play/embedded";
import { needsToken, TOKEN_REQUESTS_MAX } from "../play/remote";
import { Stage } from "../play/stage";
import type { Timeline } from "../play/timeline";
import type { Playing } from "../play/use-player";
import { useLanguage } from "../text/language";
import { lazy } from "../ui/lazy";
import type { Source } from "./source";
import type { Tokens } from "./tokens";

const HiddenTimeline = lazy(() => import("./hidden-timeline").then((module) => module.HiddenTimeline), null);

/** One load of a source. The element and the view share it; a new one replaces the whole player. */
export class Load {
  readonly video: { current: HTMLVideoElement | null } = { current: null };
  /** `undefined` leaves it to `autoplay`. */
  started: boolean | undefined;
  /** Where a recording starts, in seconds. */
  position = 0;
  buffering = false;
  playing: Playing | undefined;
  timeline: Timeline | undefined;
}

interface Props {
  load: Load;
  source: Source | PlayerElementError | undefined;
  tokens: Tokens;
  poster: string;
  audio: string;
  bare: boolean;
  /** The initial audio state. */
  muted: boolean;
  volume: number;
  onPlay: () => void;
  /** Called after each render of the player. */
  onChange: () => void;
}

export function View(props: Props): JSX.Element {
  const { load, source, poster, bare, onPlay } = props;
  return (
    <div class="element" lang={useLanguage()}>
      {source && "id" in source && load.started ? (
        <Started key={load} {...props} source={source} />
      ) : (
        <div class="stage">
          {poster && <img class="backdrop" src={poster} alt="" />}
          {source && "code" in source ? (
            <p class="curtain" role="alert">
              {source.message}
            </p>
          ) : (
            <StartScreen bare={bare || !source} onPlay={onPlay} />
          )}
        </div>
      )}
    </div>
  );
}

function Started({ load, source, tokens, poster, audio, bare, muted, volume, onChange }: Props & { source: Source }) {
  const { id, server, recording } = source;
  const { video, position } = load;
  const latest = useRef(tokens);
  latest.current = tokens;
  const token = () => latest.current.get();
  const start = recording ? { id: recording, position } : undefined;
  const statusToken = () => latest.current.forPolling();
  const player = useEmbedded(video, { id, server, ready: true, token, statusToken, start, audio });
  const playing = useRenewal(player, tokens);
  useLayoutEffect(() => {
    if (video.current) video.current.volume = volume;
  }, []);
  useLayoutEffect(() => {
    load.playing = playing;
    onChange();
  });
  const onTimeline = (timeline: Timeline | undefined): void => {
    load.timeline = timeline;
  };
  return (
    <>
      <Stage {...{ ...player, playing, video, poster, muted, bare, onTimeline }} role="group" />
      {bare && <HiddenTimeline video={video.current} playing={playing} onTimeline={onTimeline} />}
    </>
  );
}

/** Retries a rejected session with a new token, if there is one. Meanwhile the player looks as if it were connecting. */
function useRenewal({ playing, again, refresh }: ReturnType<typeof useEmbedded>, tokens: Tokens): Playing {
  const refused = needsToken(playing);
  const malformed = playing.state.state === "refused" && playing.state.problem.code === "invalid-token";
  const [final, setFinal] = useState(false);
  const used = useRef({ tokens, requests: 0 });
  if (playing.flowing || playing.state.state === "waiting") used.current.requests = 0;
  useEffect(() => {
    const replaced = used.current.tokens !== tokens;
    if (replaced) used.current = { tokens, requests: 0 };
    else if (refused) tokens.discard();
    const renew = refused && tokens.renewable && used.current.requests++ < TOKEN_REQUESTS_MAX;
    setFinal(refused && !replaced && !renew);
    if (replaced || renew) refresh();
    if (renew || (replaced && (refused || malformed))) again();
  }, [refused, tokens]);
  return refused && !final ? { ...playing, state: { state: "connecting" } } : playing;
}

/** The video with its controls, and the overlays that are shown while nothing plays. */
import type { ComponentChildren, JSX, RefObject } from "preact";
import { useRef, useState } from "preact/hooks";
import { common } from "../text/common";
import { Icon } from "../ui/icons";
import { lazy } from "../ui/lazy";
import { adviceFor, words } from "../ui/notice";
import { useControls } from "./controls";
import { negotiationFailed, type Phase } from "./status";
import type { Timeline } from "./timeline";
import type { Choice, Playing } from "./use-player";

const Bar = lazy(() => import("./bar").then((module) => module.Bar), null);
const Schedule = lazy(() => import("./schedule").then((module) => module.Schedule), null);

/** Two taps within this time are a double tap. */
const DOUBLE_TAP_INTERVAL_MS = 300;
/** Shorter video, in pixels, does not reshape the player: between sessions there is none, or a tiny black frame. */
const VIDEO_HEIGHT_MIN = 16;
const NO_COPY = "conversion-unavailable";

interface Props {
  video: RefObject<HTMLVideoElement | null>;
  playing: Playing;
  choice: Choice;
  onChoose: (choice: Choice) => void;
  /** The page's own actions for an error, such as signing in. */
  onRefused?: ComponentChildren;
  /** Where a viewer who is refused can sign in and watch, for a player on another site. */
  signInAt?: string | undefined;
  /** The scheduled start. */
  startsAt?: string | null | undefined;
  /** The URL of an image that is shown while there is no video. */
  poster?: string | null | undefined;
  again: () => void;
  /** Toggles theatre mode, on pages that have room for it. */
  theatre?: () => void;
  /** The owner's preview, which does not prompt to unmute: that could feed back into the microphone. */
  preview?: boolean;
  /** Overrides whether playback starts muted. */
  muted?: boolean;
  /** Hides the controls, for a page that has its own. */
  bare?: boolean;
  /** Reports the seek bar's timeline whenever it is drawn. */
  onTimeline?: (timeline: Timeline | undefined) => void;
  /** Keeps it from being a landmark, where a page may have several players. */
  role?: "group";
  /** More buttons. */
  children?: ComponentChildren;
}

export function Stage(props: Props): JSX.Element {
  const { video, playing, choice, onChoose, theatre, bare, onTimeline, children } = props;
  const stage = useRef<HTMLElement>(null);
  const { state, flowing, frozen, way } = playing;
  const controls = useControls(
    video,
    stage,
    props.preview ? "preview" : way === "recording" ? way : "live",
    props.muted,
  );
  const [buffering, setBuffering] = useState(false);
  const [aspectRatio, setAspectRatio] = useState<number>();
  const tappedAt = useRef(0);
  const { sound, paused } = controls;
  const onPointerUp = ({ pointerType, button }: PointerEvent) => {
    if (button !== 0 || bare) return;
    if (pointerType === "mouse") return controls.togglePause();
    const now = performance.now();
    if (now - tappedAt.current < DOUBLE_TAP_INTERVAL_MS) controls.fullScreen();
    else controls.tap();
    tappedAt.current = now;
  };
  return (
    <section
      ref={stage}
      class="stage"
      role={props.role}
      style={{ "--shape": aspectRatio }}
      tabIndex={-1}
      aria-label={common.player.player}
      data-state={state.state}
      data-way={way}
      data-flowing={flowing}
      data-frozen={frozen}
      data-idle={flowing && !paused && !controls.shown}
      onPointerMove={({ pointerType }) => pointerType === "mouse" && controls.wake()}
      onFocusIn={({ target }) => target !== stage.current && controls.wake()}
    >
      <video
        ref={video}
        muted
        playsInline
        onResize={({ currentTarget: { videoWidth, videoHeight } }) =>
          videoHeight >= VIDEO_HEIGHT_MIN && setAspectRatio(videoWidth / videoHeight)
        }
        onWaiting={() => setBuffering(true)}
        onPlaying={() => setBuffering(false)}
        onPointerUp={onPointerUp}
        onDblClick={bare ? undefined : controls.fullScreen}
      />
      {!flowing && props.poster && <img class="backdrop" src={props.poster} alt="" />}
      {!flowing && <Overlay {...props} />}
      {flowing && !paused && <Banner playing={playing} buffering={buffering} />}
      {flowing && paused && !bare && (
        <button type="button" class="centre" onClick={controls.togglePause}>
          <Icon name="play" /> {common.player.play}
        </button>
      )}
      {flowing && !frozen && !paused && sound.muted && !controls.soundChosen && !playing.silent && !bare && (
        <button type="button" class="centre unmute" onClick={() => controls.setSound({ muted: false })}>
          <Icon name="mute" /> {common.player.unmute}
        </button>
      )}
      {!bare && <Bar {...{ video, playing, controls, choice, onChoose, theatre, onTimeline, children }} />}
    </section>
  );
}

/** Explains why a stream that is playing shows no video, has no audio, stutters or is frozen. */
function Banner({ playing, buffering }: { playing: Playing; buffering: boolean }): JSX.Element | null {
  const { frozen, phase, way } = playing;
  const limitation = frozen ? undefined : playing.limitation;
  if (!limitation && !buffering && !frozen) return null;
  const unexplained = frozen && way === "webrtc" ? common.reconnecting : common.loading;
  const waiting = phase === "interrupted" ? common.player.interrupted : unexplained;
  return (
    <p class="banner" role="status" data-limitation={limitation}>
      {(buffering || frozen || limitation === "awaitingVideo") && <span class="spinner" />}
      {limitation ? common.player.limitations[limitation] : waiting}
    </p>
  );
}

function Overlay({ playing: { state, phase }, onRefused, signInAt, startsAt, again, onChoose }: Props): JSX.Element {
  const { player } = common;
  const blocked = state.state === "blocked";
  if (blocked || negotiationFailed(state)) {
    return (
      <div class="curtain" role="alert" data-code={blocked ? "media-blocked" : "webrtc-unsupported"}>
        <p class="big">{blocked ? player.blocked : player.unsupported}</p>
        {blocked && <p>{player.blockedWhy}</p>}
        <div class="actions">
          <button type="button" class="primary" onClick={() => onChoose("hls")}>
            {player.switch}
          </button>
          <button type="button" class="over" onClick={again}>
            {common.tryAgain}
          </button>
        </div>
      </div>
    );
  }
  if (state.state === "refused") {
    const { status, code } = state.problem;
    const isDenied =
      (status === 401 || status === 403) && !["link-invalid", "site-not-allowed", "quota-exceeded"].includes(code);
    if (isDenied && signInAt) return <SignIn href={signInAt} code={code} />;
    const gone = code === "stream-not-found";
    return (
      <div class="curtain" role="alert" data-code={code}>
        <p class="big">{isDenied ? player.private : gone ? player.gone : words(state.problem)}</p>
        <p>{isDenied ? player.privateWhy : adviceFor(state.problem)}</p>
        <div class="actions">
          {onRefused}
          <button type="button" class="over" onClick={again}>
            {common.tryAgain}
          </button>
        </div>
      </div>
    );
  }
  if (
    state.state === "waiting" &&
    (state.problem.status === 429 || ["edge-full", NO_COPY].includes(state.problem.code))
  ) {
    return (
      <div class="curtain" role="status" data-code={state.problem.code}>
        <span class="spinner" />
        <p>{["stream-full", NO_COPY].includes(state.problem.code) ? words(state.problem) : player.busy}</p>
      </div>
    );
  }
  if (phase === "starting") {
    return (
      <div class="curtain" role="status">
        <span class="spinner" />
        <p>{player.starting}</p>
        {state.state === "waiting" && <p>{player.startingSlowly}</p>}
      </div>
    );
  }
  return <Idle phase={phase} startsAt={startsAt} />;
}

/** Opens a tab, because the sign-in's cookie is not sent from another site's page. */
function SignIn({ href, code }: { href: string; code: string }): JSX.Element {
  return (
    <div class="curtain" role="alert" data-code={code}>
      <p class="big">{common.player.forAudience}</p>
      <div class="actions">
        <a class="button primary" href={href} target="_blank" rel="noopener">
          {common.player.signIn}
        </a>
      </div>
    </div>
  );
}

function Idle({ phase, startsAt }: { phase: Exclude<Phase, "starting"> } & Pick<Props, "startsAt">): JSX.Element {
  const { player } = common;
  if (phase === "unplayable") {
    return (
      <div class="curtain" role="alert" data-code="stream-unplayable">
        <p class="big">{player.unplayable}</p>
        <p>{player.unplayableWhy}</p>
      </div>
    );
  }
  if ((phase === "offline" || phase === "ended") && startsAt && Date.parse(startsAt) > Date.now()) {
    return (
      <div class="curtain" role="status" data-code="stream-not-live">
        <span class="pulse" />
        <Schedule startsAt={startsAt} />
      </div>
    );
  }
  if (phase === "offline" || phase === "ended") {
    return (
      <div class="curtain" role="status" data-code="stream-not-live">
        <span class="pulse" />
        <p class="big">{phase === "ended" ? player.ended : player.notStarted}</p>
        <p>{phase === "ended" ? player.endedNext : player.notStartedNext}</p>
      </div>
    );
  }
  return (
    <div class="curtain" role="status">
      <span class="spinner" />
      <p>{phase === "interrupted" ? player.interrupted : common[phase]}</p>
    </div>
  );
}

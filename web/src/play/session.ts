/** Starts and stops the player of one protocol. */
import type { RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Player, PlayerState } from "../../rtc/src/player";
import { Problem } from "../../rtc/src/problem";
import type { Rates } from "../../rtc/src/stats";
import type { RenditionInfo } from "../api/schema";
import { LIVE_BASE, onServer, RTC_BASE } from "../config";
import { common } from "../text/common";
import type { HlsRates } from "./hls";
import { autoplay } from "./pause";
import type { Plan } from "./playback/plan";
import { PLAYER_ID } from "./player-id";
import { isOffline } from "./polling";
import type { Replay } from "./recording";
import type { StreamStatus } from "./status";
import type { Source, Wanted } from "./use-player";
import type { Selection } from "./variants";

type Session = Player & { seek?: () => void };

interface SessionPlan extends Plan {
  /** A language or an index. */
  audio: string | number;
}

/** Covers the longest reconnect window. The session is closed earlier when the status says that the broadcast has ended. */
const DROPOUT_TIMEOUT_MS = 330_000;
/** "Automatic" gives up WebRTC this soon, because it has HLS. */
const BLOCKED_TIMEOUT_MS = 1_500;
/** The session outlasts an RTMP or SRT encoder's clean stop by this long, in case the encoder is only being restarted. */
const RESTART_TIMEOUT_MS = 20_000;

/** Playback is automatic while the chosen rendition is missing. */
export const available = (pinned: string | undefined, renditions: readonly RenditionInfo[]): string | undefined =>
  renditions.find(({ name }) => name === pinned)?.name;

const loadCues = () => import("./live-cues");

let webrtc: typeof import("../../rtc/src/player") | undefined;
export const loadWebrtc = async () => (webrtc ??= await import("../../rtc/src/player"));

/** Whether captions need HLS, because this page cannot read them from WebRTC. It also starts the worker while the stream's status loads. */
export function useCaptionsNeedHls(): boolean {
  const [needed, setNeeded] = useState(false);
  useEffect(() => {
    loadCues()
      .then(({ frameReader }) => frameReader())
      .then(
        (reader) => setNeeded(!reader),
        () => setNeeded(true),
      );
  }, []);
  return needed;
}

export function useSession(
  video: RefObject<HTMLVideoElement | null>,
  { id, server, choice, turn, token, stream, readAt }: Wanted,
  { way, ready, deferred, audioOnly, audio, original }: SessionPlan,
  replay: Replay | undefined,
  selection: Selection,
) {
  // HLS changes its rendition within a session. WHEP needs a new one.
  const latest = useRef(selection);
  latest.current = selection;
  const rendition = way === "webrtc" ? available(selection.pinned, selection.offered) : undefined;
  const [state, setState] = useState<PlayerState>({ state: "connecting" });
  const [rates, setRates] = useState<Rates | HlsRates>();
  const [stalled, onStall] = useState(false);
  const ends = useEndCount(stream, stalled && way === "webrtc");
  const current = useRef<{ player: Session; way: Source } | undefined>(undefined);
  const tokenIfDue = useRef(token);
  tokenIfDue.current = async (protocol) => {
    // The first attempt always goes to the edge, which may have another reason to refuse.
    if (deferred || (state.state === "waiting" && isOffline(stream, readAt)))
      throw new Problem(409, "stream-not-live", "the stream has not started");
    return token(protocol);
  };
  // Preloads the WebRTC player while the stream's status loads. A failure is reported when a session starts.
  useEffect(() => void loadWebrtc().catch(() => undefined), []);
  useEffect(() => {
    const element = video.current;
    if (!ready || !element) return;
    let open = false;
    const stopped = new AbortController();
    const { signal } = stopped;
    const onState = (next: PlayerState) => {
      setState(next);
      if ("interrupted" in next) return;
      open = next.state === "playing";
      if (!open) return setRates(undefined);
      autoplay(element);
    };
    // Statistics come once a second, which is too late to uncover the first frame.
    const onFrame = () => {
      // Chromium renders a black frame when a connection closes, even one that never had media.
      if (way === "webrtc" && !open) return;
      const { videoWidth: width, videoHeight: height } = element;
      if (width > 0) setRates({ at: 0, frames: 1, audioPackets: 0, bytes: 0, lost: 0, kbps: 0, fps: 0, width, height });
    };
    element.addEventListener("loadeddata", onFrame, { signal });
    const hlsToken = () => tokenIfDue.current("hls");
    const player: Session =
      way === "webrtc"
        ? lazySession(webrtc ?? loadWebrtc(), onState, ({ play }) =>
            play(
              element,
              onServer(`${RTC_BASE}/v1/whep/${id}?${PLAYER_ID}${rendition ? `&rendition=${rendition}` : ""}`, server),
              {
                token: () => tokenIfDue.current(way),
                audio,
                audioOnly,
                dropoutTimeoutMs: DROPOUT_TIMEOUT_MS,
                ...(choice === "auto" && { blockedTimeoutMs: BLOCKED_TIMEOUT_MS }),
                onState,
                onRates: setRates,
                onStall,
                tap: loadCues().then(({ webrtcTap }) => webrtcTap(element, signal)),
              },
            ),
          )
        : replay
          ? lazySession(
              import("./recording"),
              onState,
              ({ RecordingPlayer }) =>
                new RecordingPlayer(element, id, replay, {
                  server,
                  audio,
                  token: hlsToken,
                  onState,
                  onRates: setRates,
                }),
            )
          : lazySession(import("./hls"), onState, ({ playHls }) =>
              playHls(
                element,
                onServer(
                  `${LIVE_BASE}/${id}.m3u8?segments=short&video=${original ? "original" : "h264"}&audio=${audio}`,
                  server,
                ),
                hlsToken,
                onState,
                setRates,
                audioOnly,
                onStall,
                () => latest.current,
              ),
            );
    current.current = { player, way };
    return () => {
      stopped.abort();
      player.stop();
      current.current = undefined;
      onState({ state: "connecting" });
    };
  }, [id, ready, way, audioOnly, audio, original, turn, ends, replay, rendition]);
  useEffect(() => {
    if (stream?.live ? !stream.live.stalled : stream?.on_demand) current.current?.player.wake();
  }, [stream?.live?.epoch, stream?.live?.stalled, stream?.on_demand, deferred]);
  const seek = (position: number): void => {
    if (replay) replay.position = position;
    current.current?.player.seek?.();
  };
  // After a switch, the previous player lasts until the effect above runs.
  return { state, stalled, seek, rates: current.current?.way === way ? rates : undefined };
}

/**
 * A counter that grows when a stalled session has outlived its broadcast, so that the session is replaced. Left open,
 * it would count as a viewer and as watch time.
 */
function useEndCount(stream: StreamStatus | undefined, stalled: boolean): number {
  const [count, setCount] = useState(0);
  const protocol = useRef(stream?.live?.protocol);
  protocol.current = stream?.live?.protocol ?? protocol.current;
  const reason = stream?.ended?.reason;
  useEffect(() => {
    if (!stalled || !reason) return;
    const mayRestart = reason === "taken_over" || (reason === "client_left" && protocol.current !== "webrtc");
    const timer = setTimeout(() => setCount(count + 1), mayRestart ? RESTART_TIMEOUT_MS : 0);
    return () => clearTimeout(timer);
  }, [stalled, reason]);
  return count;
}

/** A player whose script is loaded on first use. */
function lazySession<M>(
  script: M | Promise<M>,
  onState: (state: PlayerState) => void,
  start: (module: M) => Session,
): Session {
  if (!(script instanceof Promise)) return start(script);
  let stopped = false;
  let session: Session | undefined;
  script.then(
    (module) => {
      if (!stopped) session = start(module);
    },
    () => stopped || onState({ state: "refused", problem: new Problem(0, "player", common.frame.notLoaded) }),
  );
  return {
    stop() {
      stopped = true;
      session?.stop();
    },
    wake: () => session?.wake(),
    seek: () => session?.seek?.(),
  };
}

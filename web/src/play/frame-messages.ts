/** The `postMessage` interface of the embedded player (docs/player.md). It accepts only messages of the parent window, and no message contains a token. */
import { h, type RefObject, render } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { common } from "../text/common";
import { currentToken, replaceToken } from "./given";
import { PAUSE_CHANGE } from "./pause";
import {
  execute,
  needsToken,
  type RemoteState,
  renewalDelay,
  stateOf,
  type Target,
  TOKEN_REQUESTS_MAX,
} from "./remote";
import { isSiteAllowed } from "./sites";
import type { Playing } from "./use-player";

const PREFIX = "keystone:";

interface Props {
  video: RefObject<HTMLVideoElement | null>;
  playing: Playing;
  /** Whether playback is going to start muted. */
  muted: boolean;
  setMuted: (muted: boolean) => void;
  start: () => void;
  /** Opens a new session. */
  again: () => void;
  /** Reads the stream's status again. */
  refresh: () => unknown;
}

/**
 * The target origin for `postMessage`. `*` is only the fallback for a parent that has no origin or hides it, because
 * such a message can also reach the page to which the parent is navigating.
 */
function parentOrigin(): string {
  const origin = location.ancestorOrigins?.[0];
  return origin?.startsWith("http") ? origin : "*";
}

function post(type: string, fields?: object): void {
  parent.postMessage({ type: PREFIX + type, ...fields }, parentOrigin());
}

const commandOf = ({ source, data }: MessageEvent): string | undefined =>
  source === parent && typeof data?.type === "string" && data.type.startsWith(PREFIX)
    ? data.type.slice(PREFIX.length)
    : undefined;

/** Replaces the player with a permanent notice, and keeps responding to the parent. */
function refuseSite(last: RemoteState): void {
  const error = "site-not-allowed";
  const report = (): void => post("state", { ...last, state: "error", error, width: 0, height: 0 });
  render(h("p", { class: "curtain" }, common.problems[error]), document.getElementById("app") as HTMLElement);
  addEventListener("message", (event) => {
    const command = commandOf(event);
    if (command === "get-state") report();
    else if (command !== undefined) post("rejected", { command, error });
  });
  report();
}

export function FrameMessages(props: Props): null {
  const { video, playing } = props;
  const [token, showToken] = useState(currentToken);
  const refused = needsToken(playing);
  const target = (): Target => ({
    video: video.current,
    playing,
    start: props.start,
    setMuted(muted) {
      if (video.current) video.current.muted = muted;
      else props.setMuted(muted);
    },
    setToken(next) {
      replaceToken(next);
      showToken(next);
      props.refresh();
      if (refused) props.again();
    },
  });
  const posted = useRef("");
  const report = (always = false): void => {
    const state = stateOf(target(), props.muted);
    if (always || posted.current !== JSON.stringify(state)) post("state", state);
    posted.current = JSON.stringify(state);
  };
  const latest = useRef({ target, report });
  latest.current = { target, report };

  useEffect(() => {
    const onMessage = (event: MessageEvent): void => {
      const command = commandOf(event);
      if (command === undefined) return;
      if (command === "get-state") latest.current.report(true);
      else {
        const error = execute(latest.current.target(), command, event.data.value);
        if (error) post("rejected", { command, error });
      }
    };
    const onChange = (): void => latest.current.report();
    const listening = new AbortController();
    const { signal } = listening;
    addEventListener("message", onMessage, { signal });
    // Media events do not bubble, and the element may not exist yet.
    for (const event of [PAUSE_CHANGE, "volumechange"]) addEventListener(event, onChange, { signal, capture: true });
    post("ready");
    const siteCheck = isSiteAllowed();
    // Cues are the stream's content, so they wait for the check.
    const onCue = (event: Event): void =>
      void siteCheck.then((allowed) => allowed && post("cue", { cue: (event as CustomEvent).detail }));
    addEventListener("cue", onCue, { signal, capture: true });
    void siteCheck.then((allowed) => allowed || refuseSite(stateOf(latest.current.target(), props.muted)));
    return () => listening.abort();
  }, []);
  useEffect(() => report());

  useEffect(() => {
    const delay = renewalDelay(token, Date.now());
    if (delay === undefined) return;
    const timer = setTimeout(() => post("token-needed", { reason: "expiring" }), delay);
    return () => clearTimeout(timer);
  }, [token]);
  const requests = useRef(0);
  if (playing.flowing || playing.state.state === "waiting") requests.current = 0;
  useEffect(() => {
    if (refused && requests.current++ < TOKEN_REQUESTS_MAX) post("token-needed", { reason: "refused" });
  }, [refused]);
  return null;
}

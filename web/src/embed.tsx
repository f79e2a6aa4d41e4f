/** `/embed/{stream}[/{recording}]`: the player alone, for other sites' frames. Nobody is signed in here: other sites' pages get no cookie of ours. */
import { render } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/parts.css";
import "./styles/player.css";
import "./styles/embed.css";
import { problemOf } from "../rtc/src/problem";
import type { Recording } from "./api/schema";
import { API_BASE } from "./config";
import { behind, currentToken, givenToken, startToken } from "./play/given";
import { Stage } from "./play/stage";
import type { StreamStatus } from "./play/status";
import { type Choice, usePlayer } from "./play/use-player";
import { common } from "./text/common";
import { preferred, speak } from "./text/language";
import { Icon } from "./ui/icons";
import { lazy } from "./ui/lazy";

const STATUS_INTERVAL_MS = 10_000;

const [, id, recording] = /^\/embed\/([A-Za-z0-9_-]{1,64})(?:\/([0-9a-f]{32}))?\/?$/.exec(location.pathname) ?? [];

const FrameMessages = lazy(() => import("./play/frame-messages").then((module) => module.FrameMessages), null);

/** A switch in the URL, such as `?autoplay=0`. */
function option(name: string, fallback: boolean): boolean {
  const value = new URLSearchParams(location.search).get(name);
  return value === null ? fallback : value !== "0" && value !== "false";
}

function Embedded({ id }: { id: string }) {
  const video = useRef<HTMLVideoElement>(null);
  const [choice, setChoice] = useState<Choice>("auto");
  const [turn, setTurn] = useState(0);
  const [started, setStarted] = useState(option("autoplay", true));
  const [muted, setMuted] = useState(option("muted", started));
  const [stream, setStream] = useState<StreamStatus>();
  const [running, setRunning] = useState<string>();
  // The player reports refusals itself, and keeps playing while control-api is down.
  const read = async <T,>(path: string, use: (body: T) => void) =>
    get<T>(path, await givenToken(id).catch(() => undefined)).then(use, () => undefined);
  const refresh = () => read<StreamStatus>(id, setStream);
  useEffect(() => poll(refresh), []);
  const onAir = Boolean(stream?.live || stream?.reconnecting);
  useEffect(() => {
    if (!onAir) return setRunning(undefined);
    const isRunning = (each: Recording) => each.state === "recording" && each.id === (recording ?? each.id);
    return poll(() =>
      read<{ items: Recording[] }>(`${id}/recordings`, ({ items }) => setRunning(items.find(isRunning)?.id)),
    );
  }, [onAir]);
  const token = () => startToken(id, () => get(id));
  const start = recording ? { id: recording, position: 0 } : undefined;
  const playing = usePlayer(video, { id, choice, ready: started, turn, token, stream, refresh, running, start });
  const again = () => setTurn(turn + 1);
  const play = () => setStarted(true);
  const bare = !option("controls", true);
  // The watch page would need the credential, and a link would hand it to the viewer.
  const linked = option("link", true) && !behind() && !currentToken();
  return (
    <main class="embed">
      <h1 class="sr">{common.watch.frame}</h1>
      {started ? (
        <Stage {...{ video, playing, choice, again, muted, bare }} onChoose={setChoice}>
          {linked && (
            <a class="press" href={location.pathname.replace("embed", "watch")} target="_blank" rel="noopener">
              {common.watch.open}
            </a>
          )}
        </Stage>
      ) : (
        <div class="curtain">
          {!bare && (
            <button type="button" class="primary big" onClick={play}>
              <Icon name="play" /> {common.player.play}
            </button>
          )}
        </div>
      )}
      {parent !== window && <FrameMessages {...{ video, playing, muted, setMuted, again, refresh }} start={play} />}
    </main>
  );
}

function poll(read: () => unknown): () => void {
  read();
  const timer = setInterval(() => document.hidden || read(), STATUS_INTERVAL_MS);
  return () => clearInterval(timer);
}

/** Throws for a private stream without a valid token. */
async function get<T>(path: string, token?: string): Promise<T> {
  const response = await fetch(`${API_BASE}/v1/streams/${path}${token ? `?${new URLSearchParams({ token })}` : ""}`);
  if (!response.ok) throw await problemOf(response);
  return response.json();
}

document.documentElement.dataset.theme = "dark";
void speak(preferred()).finally(() =>
  render(
    id === undefined ? <p class="curtain">{common.watch.incomplete}</p> : <Embedded id={id} />,
    document.getElementById("app") as HTMLElement,
  ),
);

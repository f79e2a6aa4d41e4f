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
import { behind, givenToken, startToken } from "./play/given";
import { Stage } from "./play/stage";
import type { StreamStatus } from "./play/status";
import { type Choice, usePlayer } from "./play/use-player";
import { common } from "./text/common";
import { preferred, speak } from "./text/language";

const STATUS_INTERVAL_MS = 10_000;

const [, id, recording] = /^\/embed\/([A-Za-z0-9_-]{1,64})(?:\/([0-9a-f]{32}))?\/?$/.exec(location.pathname) ?? [];

function Embedded({ id }: { id: string }) {
  const video = useRef<HTMLVideoElement>(null);
  const [choice, setChoice] = useState<Choice>("auto");
  const [turn, setTurn] = useState(0);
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
  const playing = usePlayer(video, { id, choice, ready: true, turn, token, stream, refresh, running, start });
  return (
    <main class="embed">
      <h1 class="sr">{common.watch.frame}</h1>
      <Stage video={video} playing={playing} choice={choice} onChoose={setChoice} again={() => setTurn(turn + 1)}>
        <a class="press" href={location.pathname.replace("embed", "watch") + behind()} target="_blank" rel="noopener">
          {common.watch.open}
        </a>
      </Stage>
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

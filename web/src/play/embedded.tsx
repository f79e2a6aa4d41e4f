/** What the iframe and `<keystone-player>` share: a player without an account, which polls the stream's status itself. */
import type { JSX, RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Problem, problemOf } from "../../rtc/src/problem";
import type { Recording } from "../api/schema";
import { API_BASE, onServer } from "../config";
import { common } from "../text/common";
import { Icon } from "../ui/icons";
import type { StreamStatus } from "./status";
import { type Choice, type Playing, usePlayer, type Wanted } from "./use-player";

const STATUS_INTERVAL_MS = 10_000;

interface Options extends Pick<Wanted, "id" | "server" | "ready" | "token" | "start"> {
  /** The token for reading the status. */
  statusToken: () => Promise<string | undefined>;
}

interface Embedded {
  playing: Playing;
  choice: Choice;
  onChoose: (choice: Choice) => void;
  /** Opens a new session. */
  again: () => void;
  /** Reads the stream's status again. */
  refresh: () => unknown;
}

export function useEmbedded(video: RefObject<HTMLVideoElement | null>, options: Options): Embedded {
  const { id, server, start, statusToken } = options;
  const [choice, onChoose] = useState<Choice>("auto");
  const [turn, setTurn] = useState(0);
  const [stream, setStream] = useState<StreamStatus>();
  const [running, setRunning] = useState<string>();
  // By path, the token that got 404. It has expired or was revoked, so polling waits for another.
  const refused = useRef(new Map<string, string | undefined>()).current;
  const read = async <T,>(path: string, use: (body: T) => void) => {
    const token = await statusToken().catch(() => undefined);
    if (refused.has(path) && refused.get(path) === token) return;
    // The player reports refusals itself, and keeps playing while control-api is down.
    await getStream<T>(path, token, server).then(use, (problem) => {
      if (problem instanceof Problem && problem.status === 404) refused.set(path, token);
    });
  };
  const refresh = () => {
    refused.clear();
    return read<StreamStatus>(id, setStream);
  };
  useEffect(() => poll(() => read<StreamStatus>(id, setStream)), []);
  const onAir = Boolean(stream?.live || stream?.reconnecting);
  useEffect(() => {
    if (!onAir) return setRunning(undefined);
    const isRunning = (each: Recording) => each.state === "recording" && each.id === (start ?? each).id;
    return poll(() =>
      read<{ items: Recording[] }>(`${id}/recordings`, ({ items }) => setRunning(items.find(isRunning)?.id)),
    );
  }, [onAir]);
  const playing = usePlayer(video, { ...options, choice, turn, stream, refresh, running });
  const again = () => {
    refused.clear();
    setTurn(turn + 1);
  };
  return { playing, choice, onChoose, again, refresh };
}

/** Shown until playback is started. `bare` hides the button. */
export function StartScreen({ bare, onPlay }: { bare: boolean; onPlay: () => void }): JSX.Element {
  return (
    <div class="curtain start">
      {!bare && (
        <button type="button" class="primary" onClick={onPlay}>
          <Icon name="play" /> {common.player.play}
        </button>
      )}
    </div>
  );
}

function poll(read: () => unknown): () => void {
  read();
  const timer = setInterval(() => document.hidden || read(), STATUS_INTERVAL_MS);
  return () => clearInterval(timer);
}

/** Reads `/v1/streams/{path}`. Throws for a private stream without a valid token. */
export async function getStream<T>(path: string, token?: string, server?: string): Promise<T> {
  const query = token ? `?${new URLSearchParams({ token })}` : "";
  const response = await fetch(onServer(`${API_BASE}/v1/streams/${path}${query}`, server));
  if (!response.ok) throw await problemOf(response);
  return response.json();
}

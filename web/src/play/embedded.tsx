/** What the iframe and `<keystone-player>` share: a player without an account, which polls the stream's status itself. */
import type { JSX, RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Problem, problemOf } from "../../rtc/src/problem";
import type { Recording, Stream } from "../api/schema";
import { API_BASE, onServer } from "../config";
import { common } from "../text/common";
import { Icon } from "../ui/icons";
import { statusInterval } from "./polling";
import { type Choice, type Playing, usePlayer, type Wanted } from "./use-player";

interface Options extends Pick<Wanted, "id" | "server" | "ready" | "token" | "start" | "audio"> {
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
  /** The watch page, if the stream is for an audience that signs in there. */
  signInAt: string | undefined;
}

interface Status {
  stream?: Stream;
  readAt: number;
  needsSignIn?: boolean;
}

export function useEmbedded(video: RefObject<HTMLVideoElement | null>, options: Options): Embedded {
  const { id, server, start, statusToken } = options;
  const [choice, onChoose] = useState<Choice>("auto");
  const [turn, setTurn] = useState(0);
  const [{ stream, readAt, needsSignIn }, setStatus] = useState<Status>({ readAt: 0 });
  const setStream = (stream: Stream) => setStatus({ stream, readAt: Date.now() });
  const [running, setRunning] = useState<string>();
  // For each path, the token that got a 404. It has expired or was revoked, so polling waits for another token.
  const refused = useRef(new Map<string, string | undefined>()).current;
  const read = async <T,>(path: string, use: (body: T) => void) => {
    const token = await statusToken().catch(() => undefined);
    if (refused.has(path) && refused.get(path) === token) return;
    // The player reports refusals itself, and keeps playing while control-api is down.
    await getStream<T>(path, token, server).then(use, (problem) => {
      if (!(problem instanceof Problem)) return;
      if (problem.status === 404) refused.set(path, token);
      // A page that has a token admits its viewers itself.
      if (path === id) setStatus((known) => ({ ...known, needsSignIn: problem.code === "sign-in-needed" && !token }));
    });
  };
  const refresh = () => {
    refused.clear();
    return read(id, setStream);
  };
  useEffect(() => void refresh(), []);
  const interval = statusInterval(stream);
  useEffect(() => {
    const timer = setInterval(() => document.hidden || read(id, setStream), interval);
    return () => clearInterval(timer);
  }, [interval]);
  const listed = useRef<string | undefined>(undefined);
  useEffect(() => {
    if (!stream?.live && !stream?.reconnecting) {
      listed.current = undefined;
      return setRunning(undefined);
    }
    const version = stream.recordings_version ?? undefined;
    if (version === listed.current) return;
    const isRunning = (each: Recording) => each.state === "recording" && each.id === (start?.id ?? each.id);
    void read<{ items: Recording[] }>(`${id}/recordings`, ({ items }) => {
      listed.current = version;
      setRunning(items.find(isRunning)?.id);
    });
  }, [stream]);
  const playing = usePlayer(video, { ...options, choice, turn, stream, readAt, refresh, running });
  const again = () => {
    refused.clear();
    setTurn(turn + 1);
  };
  const signInAt = needsSignIn ? onServer(`/watch/${id}${start?.id ? `/${start.id}` : ""}`, server) : undefined;
  return { playing, choice, onChoose, again, refresh, signInAt };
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

/** Reads `/v1/streams/{path}`. Throws for a private stream without a valid token. */
export async function getStream<T>(path: string, token?: string, server?: string): Promise<T> {
  const query = token ? `?${new URLSearchParams({ token })}` : "";
  const response = await fetch(onServer(`${API_BASE}/v1/streams/${path}${query}`, server));
  if (!response.ok) throw await problemOf(response);
  return response.json();
}

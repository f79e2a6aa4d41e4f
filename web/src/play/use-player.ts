/** One player in a page. `playback/` decides how it plays. Rewinding plays the recording in the same element. */
import type { RefObject } from "preact";
import { useState } from "preact/hooks";
import type { AudioChoice, RenditionInfo } from "../api/schema";
import { recall, remember } from "../ui/storage";
import type { Choice, Way } from "./playback/state";
import { usePlayback } from "./playback/use-playback";
import type { View } from "./playback/view";
import type { Replay } from "./recording";
import { useCaptionsNeedHls } from "./session";
import type { StreamStatus } from "./status";

export type { Choice, Source, Way } from "./playback/state";

export interface Playing extends View {
  /** `reported`: the edge has seen captions in the live stream. */
  captions: { reported: boolean; needHls: boolean; wanted: boolean; setWanted: (wanted: boolean) => void };
  /** `pinned` is the name of one of `renditions`, or `undefined` for automatic. */
  quality: {
    renditions: readonly RenditionInfo[];
    pinned: string | undefined;
    pin: (name: string | undefined) => void;
  };
  /** `tracks` is empty unless there are several. `choose` takes a language or an index. */
  audio: { tracks: readonly AudioChoice[]; index: number; choose: (audio: string) => void };
  seeking: Seeking;
}

export interface Seeking {
  stream: string;
  server: string | undefined;
  running: string | undefined;
  /** `undefined` while the live stream plays. */
  replay: Replay | undefined;
  /** Set for a scheduled event, in which viewers rewind across breaks. */
  startsAt?: string | null | undefined;
  /** The player was opened for a recording. */
  standalone: boolean;
  /** `token` may be called. */
  ready: boolean;
  token: () => Promise<string | undefined>;
  /** Plays the recording from a position in seconds, or the live stream for `undefined`. With `origin`, it counts from that Unix time. */
  play: (position: number | undefined, origin?: number) => void;
}

const CAPTIONS_KEY = "keystone.captions";

export interface Wanted {
  id: string;
  /** The installation's origin, if it is not the page's. */
  server?: string | undefined;
  choice: Choice;
  /** Playback waits until the viewer's identity is known. */
  ready: boolean;
  /** Changes when the viewer retries. */
  turn: unknown;
  token: (way: Way) => Promise<string | undefined>;
  /** `undefined` while it loads, and if it cannot be read. */
  stream: StreamStatus | undefined;
  /** When `stream` was read, by `Date.now()`. While a recent status says offline, the player does not retry. */
  readAt?: number;
  /** Reads `stream` again. */
  refresh: () => unknown;
  /** The ID of the recording that is being made of the live stream. */
  running?: string | undefined;
  /** Starts with this recording instead of the live stream. */
  start?: Replay | undefined;
  /** The language or index of the audio track, until the viewer chooses another. */
  audio?: string | null;
}

export function usePlayer(video: RefObject<HTMLVideoElement | null>, wanted: Wanted): Playing {
  const { id, server, running, start, ready, token, stream } = wanted;
  const [replay, setReplay] = useState(start);
  const [captions, setCaptions] = useState(() => recall(CAPTIONS_KEY) === "true");
  const needHls = useCaptionsNeedHls();
  const { seek, ...playback } = usePlayback(video, {
    ...wanted,
    stream: replay ? undefined : stream,
    replay,
    captionsNeedHls: captions && needHls,
  });
  const play = (position: number | undefined, origin?: number): void => {
    if (position === undefined) setReplay(undefined);
    else if (replay && !origin) seek(position);
    else if (replay?.origin && origin) seek(position + (origin - replay.origin));
    else if (origin || running) setReplay({ id: running, byClock: true, origin, position });
    else setReplay(start && { ...start, position });
  };
  const setWanted = (on: boolean): void => {
    remember(CAPTIONS_KEY, on);
    setCaptions(on);
  };
  const reported = Boolean(stream?.live?.media?.captions) && (!replay || replay.byClock || replay.id === running);
  return {
    ...playback,
    captions: { reported, needHls, wanted: captions, setWanted },
    seeking: {
      stream: id,
      server,
      running,
      replay,
      startsAt: stream?.starts_at,
      standalone: Boolean(start?.id),
      ready,
      token: () => token("hls"),
      play,
    },
  };
}

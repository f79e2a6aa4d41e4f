/** The types of `keystone-rtc/player`, whose import defines `<keystone-player>`. */
import type { Cue } from "./cue.js";

export type PlayerElementState =
  | "idle"
  | "loading"
  | "playing"
  | "paused"
  | "reconnecting"
  | "interrupted"
  | "offline"
  | "ended"
  | "unplayable"
  | "error";

/** Returns a play token, or nothing if the viewer gets none. It is called again before the token expires, and when it is refused. */
export type TokenCallback = () => string | null | undefined | Promise<string | null | undefined>;

export interface PlayerElementError {
  /** One of Keystone's error codes, or `invalid-attribute`, `invalid-token`, `media-blocked` or `player`. */
  readonly code: string;
  /** In English, for developers. */
  readonly message: string;
}

type ListenerMethod = HTMLElement["addEventListener"] &
  ((type: "cue", listener: (event: CustomEvent<Cue>) => void, options?: boolean | AddEventListenerOptions) => void);

/** Members without a comment behave as those of `<video>`. */
export interface KeystonePlayerElement extends HTMLElement {
  /** The stream's id. */
  stream: string;
  /** The id of a recording to play instead of the live stream. */
  recording: string;
  /** The installation's origin, such as `https://live.example.com`. */
  server: string;
  /** For a private stream. It is never written to the attribute. */
  token: string | TokenCallback | null | undefined;
  /** The audio track, by language (`"de"`) or index (`"1"`). The main track plays while the stream lacks it. */
  audio: string;
  /** The values for `audio`. Empty unless there are several tracks. */
  readonly audioChoices: readonly { readonly index: number; readonly language?: string | null | undefined }[];
  poster: string;
  autoplay: boolean;
  controls: boolean;
  muted: boolean;
  volume: number;
  /** Seconds into the recording. Setting it throws `InvalidStateError` if there is nothing to seek in. */
  currentTime: number;
  /** Only recordings accept a rate other than 1. */
  playbackRate: number;
  /** `Infinity` until the broadcast is a finished recording. */
  readonly duration: number;
  readonly paused: boolean;
  readonly ended: boolean;
  readonly seeking: boolean;
  readonly seekable: TimeRanges;
  readonly readyState: number;
  readonly videoWidth: number;
  readonly videoHeight: number;
  readonly error: PlayerElementError | null;
  /** Changes are announced by the event `statechange`. */
  readonly state: PlayerElementState;
  /** `null` until playback is started. */
  readonly protocol: "webrtc" | "hls" | "recording" | null;
  /** For a stream that is offline, the promise waits until it starts. */
  play(): Promise<void>;
  pause(): void;
  load(): void;
  /** Returns from a rewound position to the live stream. */
  goLive(): void;
  requestPictureInPicture(): Promise<PictureInPictureWindow>;
  /** The event `cue` fires when the frame of a caption or of timed metadata is shown. */
  addEventListener: ListenerMethod;
  removeEventListener: ListenerMethod;
}

declare global {
  interface HTMLElementTagNameMap {
    "keystone-player": KeystonePlayerElement;
  }
}

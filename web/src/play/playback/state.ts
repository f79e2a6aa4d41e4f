/** What a player knows. `decide.ts` changes it, `plan.ts` and `view.ts` read it, and only `use-playback.ts` has effects. */
import type { PlayerState } from "../../../rtc/src/player";
import type { Rates } from "../../../rtc/src/stats";
import type { Live } from "../../api/schema";
import type { HlsRates } from "../hls";
import type { StreamStatus } from "../status";

export type Way = "webrtc" | "hls";
export type Choice = "auto" | Way;
export type Source = Way | "recording";

export interface Browser {
  /** `audio`: it has WebRTC, but no H.264 for it. */
  webrtc: "video" | "audio" | "none";
  /** Takes an RFC 6381 codec string. */
  canDecode: (codec: string) => boolean;
}

/** What the page and its viewer want. */
export interface Page {
  choice: Choice;
  /** Changes when the viewer retries. */
  turn: unknown;
  /** The viewer's identity is known. */
  ready: boolean;
  /** `undefined` while it loads, if it cannot be read, and during a replay. */
  stream: StreamStatus | undefined;
  replaying: boolean;
  /** Captions are on, and this page cannot read them from WebRTC. */
  captionsNeedHls: boolean;
  hidden: boolean;
  browser: Browser;
}

/** What the current session reports. */
export interface Session {
  state: PlayerState;
  rates: Rates | HlsRates | undefined;
  stalled: boolean;
}

export type Timer = "status" | "inspection" | "join" | "hlsStart" | "comeback" | "notice";

export interface Broadcast {
  since?: string;
  /** The last epoch whose video needed no transcoded copy for WebRTC. */
  directEpoch?: number;
  /** It is worth a transcoder, for the rest of the broadcast. */
  deservesCopy?: boolean;
}

export interface State {
  page: Page;
  session: Session;
  /** Kept after the broadcast, so that an HLS viewer sees the seconds that are still buffered. */
  lastMedia: Live["media"];
  broadcast: Broadcast;
  joinDelayMs: number;
  /** Lasts until the viewer chooses or retries. */
  webrtcFailure: "network" | "negotiation" | undefined;
  hlsFailed: boolean;
  /** The live stream has been shown. */
  played: boolean;
  /** The broadcast was waiting for its encoder, and has not been live since. */
  dropout: boolean;
  /** The timers that have run out, for as long as their conditions hold. */
  elapsed: readonly Timer[];
  /** How often the session has contradicted the stream's status, which is then read again. */
  contradictions: number;
}

export const initial = (page: Page): State => ({
  // The first event brings the stream.
  page: { ...page, stream: undefined },
  session: { state: { state: "connecting" }, rates: undefined, stalled: false },
  lastMedia: undefined,
  broadcast: {},
  joinDelayMs: 0,
  webrtcFailure: undefined,
  hlsFailed: false,
  played: false,
  dropout: false,
  elapsed: [],
  contradictions: 0,
});

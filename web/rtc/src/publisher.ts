/** Publishes a stream by WHIP, through as many sessions as it takes. */
import { type Keeper, keep, type PublisherState } from "./keeper.js";
import type { Token } from "./player.js";
import type { Allow } from "./signal.js";
import { follow, type Rates } from "./stats.js";
import { type Sending, send, videoEncodings } from "./whip.js";

export interface PublishOptions {
  /**
   * It is also called before the stream is published again after a lost connection: throw there to stay off air, for example because an
   * administrator ended the broadcast.
   */
  token: Token;
  /** Ends the session of whoever publishes the stream now. Without it they keep the stream, and the state is `failed` with `stream-busy`. */
  takeover?: boolean;
  /** Highest bitrate of the video, in bits per second. */
  bitrate?: number;
  /** Also sends the video at half and quarter size for WebRTC viewers on slow connections. That takes 40% more than `bitrate`. */
  simulcast?: boolean;
  /** Called with the id of each session before any media is sent. What it throws ends the session. */
  onSession?: Allow;
  onState?: (now: PublisherState) => void;
  /** Called once a second while it is live. */
  onRates?: (now: Rates) => void;
}

export interface Publisher extends Keeper {
  /** Sends other tracks, without a break. */
  replace(media: MediaStream): Promise<void>;
}

/** Publishes `media` to a WHIP URL until `stop()`, and reconnects by itself. Its tracks stay yours to stop. */
export function publish(media: MediaStream, url: string, options: PublishOptions): Publisher {
  const { token, takeover = false, bitrate = 2_500_000, simulcast = false, onSession, onState, onRates } = options;
  let sent = media;
  let session: Sending | undefined;
  let unfollow: (() => void) | undefined;
  let wasLive = false;
  const become = (next: Sending | undefined): void => {
    if (session === next) return;
    session = next;
    unfollow?.();
    unfollow = next && onRates && follow(next.pc, "outbound-rtp", onRates);
    // Other tracks may have come while the session was opened.
    void next?.replace(sent);
  };
  const open = async (lost?: Sending): Promise<Sending> => {
    const bearer = await (typeof token === "function" ? token() : token);
    return send(url, sent, videoEncodings(bitrate, simulcast), bearer, {
      takeover: takeover && !wasLive,
      replaces: lost?.url,
      allow: onSession,
    });
  };
  const keeper = keep(open, (now, live?: Sending) => {
    wasLive ||= now.state === "live";
    become(live);
    onState?.(now);
  });
  const stop = (): void => {
    removeEventListener("pagehide", stop);
    become(undefined);
    keeper.stop();
  };
  addEventListener("pagehide", stop);
  return {
    stop,
    async replace(next) {
      sent = next;
      await session?.replace(next);
    },
  };
}

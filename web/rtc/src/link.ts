/**
 * Detects that the other end of a connection is gone. An edge that ends a session closes DTLS, which `connectionState` does not show. It also sends
 * RTCP while a stream is silent, so complete silence means that the edge or the network has failed. Browsers take 5 s or more to report that.
 */

/** An edge is never silent for over a second. */
export const SILENCE_TIMEOUT_MS = 1_200;
const POLL_INTERVAL_MS = 100;
/** For `onSilence`. Chromium caches statistics for 50 ms. */
const FAST_POLL_INTERVAL_MS = 60;

type Row = Record<string, unknown>;

export type Link = Pick<RTCPeerConnection, "getStats" | "getTransceivers">;

/**
 * Calls `gone` at most once, and returns a function that stops watching. A connection whose bytes the browser does not count never times out.
 * `onAlive` gets the total of RTP packets received whenever the edge has sent anything, even RTCP alone.
 * `onSilence` is called repeatedly with the duration of a silence, and postpones `gone` while it returns true.
 */
export function whenGone(
  pc: Link,
  gone: () => void,
  onAlive?: (packets: number) => void,
  onSilence?: (durationMs: number) => boolean | undefined,
): () => void {
  let heard = 0;
  let at = 0;
  const look = async (): Promise<void> => {
    const { bytes, packets, media, now } = received((await pc.getStats()).values());
    if (timer === undefined) return;
    if (!media || !bytes || bytes !== heard) at = now;
    if (media && bytes !== heard) onAlive?.(packets);
    heard = bytes;
    if (now === at || onSilence?.(now - at) || now - at < SILENCE_TIMEOUT_MS) return;
    stop();
    gone();
  };
  // Audio and video share one transport.
  const transport = pc.getTransceivers()[0]?.receiver.transport;
  const changed = (): void => {
    if (transport?.state !== "closed") return;
    stop();
    gone();
  };
  transport?.addEventListener("statechange", changed);
  const intervalMs = onSilence ? FAST_POLL_INTERVAL_MS : POLL_INTERVAL_MS;
  let timer: ReturnType<typeof setInterval> | undefined = setInterval(() => void look(), intervalMs);
  const stop = (): void => {
    clearInterval(timer);
    transport?.removeEventListener("statechange", changed);
    timer = undefined;
  };
  return stop;
}

/** An edge sends nothing before `media` has started. `now` is the report's own time, because the page may get it late. */
function received(report: Iterable<object>): { bytes: number; packets: number; media: boolean; now: number } {
  let bytes = 0;
  let packets = 0;
  let media = false;
  let now = 0;
  for (const row of report as Iterable<Row>) {
    if (row.type === "candidate-pair") {
      bytes += Number(row.bytesReceived ?? 0);
      now = Number(row.timestamp ?? performance.now());
    }
    if (row.type === "inbound-rtp") packets += Number(row.packetsReceived ?? 0);
    // Media has started once a packet has arrived or, for a publisher, once the edge has reported on ours.
    media ||= row.type === "remote-inbound-rtp" || packets > 0;
  }
  return { bytes, packets, media, now };
}

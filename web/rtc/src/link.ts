/**
 * Notices that the other end of a connection is gone. An edge that ends it closes DTLS, which `connectionState` does not show. And it sends something
 * several times a second, also while a stream is silent, so nothing at all means that it has died, or the way to it; browsers say so only after 5 s and more.
 */

/** Nothing has come for so long, ms. The longest that an edge is ever silent is a second. */
const SILENT_MS = 1_200;
/** Viewers hear from their edge at least every 300 ms. */
const QUIET_MS = 450;
const LOOK_MS = 100;

type Row = Record<string, unknown>;

export type Link = Pick<RTCPeerConnection, "getStats" | "getTransceivers">;

/**
 * Calls `gone` at most once, and returns a function that stops watching. A connection whose bytes the browser does not count never times out.
 * `onAlive` gets the total of RTP packets received whenever the edge has sent anything, even RTCP alone.
 * `onQuiet` is an early warning, once in each silence. It may be no more than a hiccup of the network.
 * `isKept` is asked repeatedly once the silence has timed out, and postpones `gone` while it returns true.
 */
export function whenGone(
  pc: Link,
  gone: () => void,
  onAlive?: (packets: number) => void,
  onQuiet?: () => void,
  isKept?: () => boolean,
): () => void {
  let heard = 0;
  let at = 0;
  let warnedFor: number | undefined;
  const look = async (): Promise<void> => {
    const { bytes, packets, media } = received((await pc.getStats()).values());
    const now = performance.now();
    if (!media || bytes !== heard) at = now;
    if (media && bytes !== heard && timer !== undefined) onAlive?.(packets);
    heard = bytes;
    if (bytes === 0 || now - at < QUIET_MS || timer === undefined) return;
    if (warnedFor !== at) onQuiet?.();
    warnedFor = at;
    if (now - at < SILENT_MS || isKept?.()) return;
    stop();
    gone();
  };
  // Sound and pictures share one.
  const transport = pc.getTransceivers()[0]?.receiver.transport;
  const changed = (): void => {
    if (transport?.state !== "closed") return;
    stop();
    gone();
  };
  transport?.addEventListener("statechange", changed);
  let timer: ReturnType<typeof setInterval> | undefined = setInterval(() => void look(), LOOK_MS);
  const stop = (): void => {
    clearInterval(timer);
    transport?.removeEventListener("statechange", changed);
    timer = undefined;
  };
  return stop;
}

/** Bytes that came in all, and whether media is under way: before that an edge has nothing to say. */
function received(report: Iterable<object>): { bytes: number; packets: number; media: boolean } {
  let [bytes, packets, media] = [0, 0, false];
  for (const row of report as Iterable<Row>) {
    if (row.type === "candidate-pair" && typeof row.bytesReceived === "number") bytes += row.bytesReceived;
    if (row.type === "inbound-rtp") packets += Number(row.packetsReceived ?? 0);
    // What came, or that the other end reports of what it got.
    media ||= row.type === "remote-inbound-rtp" || packets > 0;
  }
  return { bytes, packets, media };
}

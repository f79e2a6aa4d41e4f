/** What `getStats` says of a session, in the few numbers that people read. */
export interface Reading {
  /** Of `performance.now()`, ms. */
  at: number;
  /** Frames decoded, or sent. */
  frames: number;
  audioPackets: number;
  bytes: number;
  lost: number;
  width: number;
  height: number;
  /** Round trip to the node, ms; absent until measured. */
  rtt?: number;
  /** The total time that video frames have spent in the jitter buffer, and the number of those frames. */
  waited?: { seconds: number; count: number };
  /** The sum of the playout delays that the browser aimed at for those frames, s; absent where it does not tell. */
  targetSeconds?: number;
  /** How long the picture stood still in all, ms; absent where the browser does not count it. */
  stalledMs?: number;
  /** Requests for retransmission; absent until there is one. */
  nacks?: number;
  /** Why the encoder sends less than it may: `cpu`, `bandwidth`. */
  limited?: string;
}

export interface Rates extends Reading {
  kbps: number;
  fps: number;
  /** The estimated delay from the edge to playout, ms; absent until measured. */
  latency?: number;
  /** A viewer's connection is too slow for the video, so frames are left out. */
  slow?: true;
}

type Row = Record<string, unknown>;

/** Sums the rows of one direction. A field that the browser has not filled in yet counts as 0. */
export function read(report: Iterable<object>, direction: "inbound-rtp" | "outbound-rtp", at: number): Reading {
  const reading: Reading = { at, frames: 0, audioPackets: 0, bytes: 0, lost: 0, width: 0, height: 0 };
  for (const row of report as Iterable<Row>) {
    if (row.type === "candidate-pair" && row.nominated === true && typeof row.currentRoundTripTime === "number")
      reading.rtt = Math.round(row.currentRoundTripTime * 1000);
    if (row.type === direction) add(reading, row, direction === "inbound-rtp");
  }
  return reading;
}

function add(reading: Reading, row: Row, inbound: boolean): void {
  const number = (name: string): number => (typeof row[name] === "number" ? (row[name] as number) : 0);
  reading.bytes += number(inbound ? "bytesReceived" : "bytesSent");
  reading.lost += Math.max(0, number("packetsLost"));
  if (number("nackCount") > 0) reading.nacks = (reading.nacks ?? 0) + number("nackCount");
  if (row.kind === "audio") reading.audioPackets += number(inbound ? "packetsReceived" : "packetsSent");
  if (row.kind !== "video") return;
  // Simulcast layers are copies of the same frames.
  reading.frames = Math.max(reading.frames, number(inbound ? "framesDecoded" : "framesSent"));
  reading.width = Math.max(reading.width, number("frameWidth"));
  reading.height = Math.max(reading.height, number("frameHeight"));
  if (typeof row.totalFreezesDuration === "number") reading.stalledMs = row.totalFreezesDuration * 1000;
  if (inbound) reading.waited = { seconds: number("jitterBufferDelay"), count: number("jitterBufferEmittedCount") };
  if (typeof row.jitterBufferTargetDelay === "number") reading.targetSeconds = row.jitterBufferTargetDelay;
  const reason = row.qualityLimitationReason;
  if (reason === "cpu" || reason === "bandwidth") reading.limited = reason;
}

/** Rates between two readings; 0 without an earlier one. */
export function rates(now: Reading, before: Reading | undefined): Rates {
  const ms = before === undefined ? 0 : now.at - before.at;
  if (before === undefined || ms <= 0) return { ...now, kbps: 0, fps: 0 };
  const behind = latency(now, before);
  return {
    ...now,
    kbps: Math.max(0, Math.round(((now.bytes - before.bytes) * 8) / ms)),
    fps: Math.max(0, Math.round(((now.frames - before.frames) * 1000) / ms)),
    ...(behind === undefined ? {} : { latency: behind }),
  };
}

/** Half the round-trip time plus the mean jitter buffer delay. The publisher's side of the path is not included. */
function latency(now: Reading, before: Reading): number | undefined {
  const count = (now.waited?.count ?? 0) - (before.waited?.count ?? 0);
  if (count <= 0 || now.rtt === undefined) return undefined;
  const buffered = ((now.waited?.seconds ?? 0) - (before.waited?.seconds ?? 0)) / count;
  return Math.max(0, Math.round(buffered * 1000 + now.rtt / 2));
}

/** Reports the rates of `pc` once a second, until the returned function is called. */
export function follow(
  pc: RTCPeerConnection,
  direction: "inbound-rtp" | "outbound-rtp",
  tell: (rates: Rates) => void,
): () => void {
  let before: Reading | undefined;
  const timer = setInterval(() => {
    void pc.getStats().then((report) => {
      if (pc.signalingState === "closed") return;
      const now = read(report.values(), direction, performance.now());
      tell(rates(now, before));
      before = now;
    });
  }, 1000);
  return () => clearInterval(timer);
}

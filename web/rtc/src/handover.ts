/** Moves a session off a draining edge before that edge disconnects it. */
import { read } from "./stats.js";

/** The mean time between checks. Each is randomized, so an edge's clients do not all move at once. */
const CHECK_INTERVAL_MS = 10_000;
const READY_POLL_INTERVAL_MS = 20;
const READY_TIMEOUT_MS = 7_000;
/** A new session starts at the last keyframe, and has caught up this long after its first frame. */
const CATCH_UP_MS = 1_000;

const delay = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Polls a session's URL, and calls `move` each time its edge is draining. Returns a function that stops polling. */
export function whenDraining(url: string | undefined, move: () => Promise<void>, isIdle?: () => boolean): () => void {
  const stopped = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  const schedule = (): void => {
    if (url === undefined || stopped.signal.aborted) return;
    timer = setTimeout(() => void check(url).then(schedule, schedule), CHECK_INTERVAL_MS * (0.5 + Math.random()));
  };
  const check = async (session: string): Promise<void> => {
    // A move needs media. The wait is limited, because a still image is idle most of the time.
    if (isIdle?.()) await delay(CHECK_INTERVAL_MS / 2);
    const poll = new URL(session);
    poll.searchParams.set("check", "drain");
    const response = await fetch(poll.href, { cache: "no-store", signal: stopped.signal });
    if (response.headers.has("x-keystone-draining") && !stopped.signal.aborted) await move();
  };
  schedule();
  return () => {
    stopped.abort();
    clearTimeout(timer);
  };
}

/** Resolves to whether a new session has reached the live edge in time. */
export async function isReady(
  pc: RTCPeerConnection,
  needsVideo: boolean,
  catchUpMs = CATCH_UP_MS,
  signal?: AbortSignal,
): Promise<boolean> {
  const deadline = performance.now() + READY_TIMEOUT_MS;
  let startedAt = Number.POSITIVE_INFINITY;
  while (performance.now() < deadline && !signal?.aborted) {
    const { at, frames, audioPackets } = read((await pc.getStats()).values(), "inbound-rtp", performance.now());
    if (frames > 0 || (audioPackets > 0 && !needsVideo)) startedAt = Math.min(startedAt, at);
    if (at - startedAt >= catchUpMs) return true;
    await delay(READY_POLL_INTERVAL_MS);
  }
  return false;
}

/** Replaces each track of `stream` with that of the same kind. Unlike a new `srcObject`, this does not reload or blank the element. */
export function replaceTracks(stream: MediaStream, source: MediaStream): void {
  for (const previous of stream.getTracks()) {
    const next = source.getTracks().find(({ kind }) => kind === previous.kind);
    if (next) stream.addTrack(next);
    stream.removeTrack(previous);
  }
}

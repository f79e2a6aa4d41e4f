/** Repeats a request that may have reached a hung edge. */
import type { Problem } from "./problem.js";

/** The shipped balancer stops using a hung edge within this time. */
const EJECTION_TIME_MS = 750;
const REQUESTS_MAX = 4;

/** When to send a request, from now, if the edge has been silent for `silenceMs`. The intervals double until the balancer has ejected that edge. */
export function requestTimes(silenceMs: number, rttMs: number): number[] {
  const interval = silenceMs / 4 + rttMs;
  const times = [0];
  for (let last = 0; silenceMs + last < EJECTION_TIME_MS; times.push(last)) {
    last = 2 * last + interval;
    if (times.length === REQUESTS_MAX - 1) last = Math.max(last, EJECTION_TIME_MS - silenceMs + 1);
  }
  return times;
}

/**
 * Calls `request` at each of `times` until one succeeds, and aborts the others. A refusal stops further requests, but does not end the race:
 * the winner may just have spent the same single-use token. Any of `signals` aborts all requests.
 */
export function race<T>(
  times: number[],
  request: (signal: AbortSignal) => Promise<T>,
  signals: (AbortSignal | null | undefined)[],
): Promise<T> {
  return new Promise((resolve, reject) => {
    const pending = new Set<AbortController>();
    let remaining = times.length;
    let failure: Problem | undefined;
    const send = async (): Promise<void> => {
      if (remaining === 0) return;
      remaining--;
      const controller = new AbortController();
      pending.add(controller);
      for (const signal of signals) {
        if (signal?.aborted) controller.abort();
        signal?.addEventListener("abort", () => controller.abort());
      }
      try {
        resolve(await request(controller.signal).finally(() => pending.delete(controller)));
        remaining = 0;
        for (const loser of pending) loser.abort();
      } catch (thrown) {
        const problem = thrown as Problem;
        if (!failure?.status) failure = problem;
        // 502 is the balancer's response for an edge that has died.
        if (problem.status !== 502) remaining = 0;
        if (remaining === 0 && pending.size === 0) reject(failure);
      }
    };
    for (const time of times.slice(1)) setTimeout(send, time);
    void send();
  });
}

/** A timer that keeps its rate in a hidden tab, where browsers stop animation frames and slow the page's own timers. */

/** It waits for the page's reply to each tick, so that ticks cannot pile up on a busy page. */
const workerSource = (intervalMs: number): string => `let waiting = false;
onmessage = () => { waiting = false; };
setInterval(() => {
  if (!waiting) postMessage(null);
  waiting = true;
}, ${intervalMs});`;

/** Returns a function that stops it. Calls `onFailure` if the browser refuses the worker. */
export function startTicker(intervalMs: number, onTick: () => void, onFailure: () => void): () => void {
  // The content security policy allows workers only from blobs.
  const url = URL.createObjectURL(new Blob([workerSource(intervalMs)], { type: "text/javascript" }));
  const worker = new Worker(url);
  worker.onerror = onFailure;
  worker.onmessage = () => {
    worker.postMessage(null);
    onTick();
  };
  return () => {
    worker.onerror = null;
    worker.terminate();
    URL.revokeObjectURL(url);
  };
}

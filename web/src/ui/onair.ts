/** Whether this window is publishing, for the page layout. `pages/live/publisher.ts` sets it. */
import { useEffect } from "preact/hooks";
import { useStore } from "./store";

export interface OnAir {
  stream: string;
  phase: string;
  stop(): void;
}

let now: OnAir | undefined;
const listeners = new Set<() => void>();

export function setOnAir(next: OnAir | undefined): void {
  now = next;
  for (const listener of listeners) listener();
}

export function useOnAir(): OnAir | undefined {
  return useStore(
    (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    () => now,
  );
}

/** Keeps the screen on while this window publishes: a phone whose screen goes off stops its camera. */
export function useAwake(wanted: boolean): void {
  useEffect(() => {
    if (!wanted || !navigator.wakeLock) return;
    let lock: Promise<WakeLockSentinel | undefined> | undefined;
    // The browser releases the lock whenever the page is hidden.
    const take = () => {
      if (!document.hidden) lock = navigator.wakeLock.request("screen").catch(() => undefined);
    };
    take();
    document.addEventListener("visibilitychange", take);
    return () => {
      document.removeEventListener("visibilitychange", take);
      void lock?.then((held) => held?.release());
    };
  }, [wanted]);
}

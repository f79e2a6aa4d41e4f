/** Whether this window is publishing, for the page layout. `pages/live/publisher.ts` sets it. */
import type { Phase } from "../pages/live/publisher";
import { useStore } from "./store";

export interface OnAir {
  stream: string;
  phase: Phase;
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

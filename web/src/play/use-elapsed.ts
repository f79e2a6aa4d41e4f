import { useEffect, useState } from "preact/hooks";

/** Whether `condition` has held for `ms`. */
export function useElapsed(condition: boolean, ms: number): boolean {
  const [elapsed, setElapsed] = useState(false);
  useEffect(() => {
    setElapsed(false);
    if (!condition) return;
    const timer = setTimeout(() => setElapsed(true), ms);
    return () => clearTimeout(timer);
  }, [condition]);
  return elapsed;
}

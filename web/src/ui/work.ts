/** The state of an asynchronous action: whether it is running, and its error. */
import { useState } from "preact/hooks";
import { rememberFocus } from "./focus";

export interface Work {
  busy: boolean;
  /** The last error, until the next attempt. */
  problem: unknown;
  /** Runs the action, and returns whether it succeeded. */
  run: (work: () => Promise<unknown>) => Promise<boolean>;
}

export function useWork(): Work {
  const [busy, setBusy] = useState(false);
  const [problem, setProblem] = useState<unknown>();
  const run = async (work: () => Promise<unknown>): Promise<boolean> => {
    const restoreFocus = rememberFocus();
    setBusy(true);
    setProblem(undefined);
    try {
      await work();
      return true;
    } catch (refused) {
      setProblem(refused);
      return false;
    } finally {
      setBusy(false);
      restoreFocus();
    }
  };
  return { busy, problem, run };
}

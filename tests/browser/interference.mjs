/** Tells whether other processes overloaded the machine, by the same measurement as the trials. */
import { execFile } from "node:child_process";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { PROGRAM } from "./cluster.mjs";

/** `EX_TEMPFAIL` of sysexits.h. */
export const EXIT_INCONCLUSIVE = 75;

/**
 * Starts to measure. This process and its descendants do not count.
 * @returns {() => Promise<number | null>} ends it, and gives the percentage of the CPU that others took, if that was an overload
 */
export function watchInterference() {
  const finished = promisify(execFile)(`${dirname(PROGRAM)}/keystone-trials`, ["interference"]);
  const percent = finished.then(
    ({ stdout }) => JSON.parse(stdout),
    (cause) => {
      console.error(`Other load cannot be measured, so every timeout fails: ${cause.message}`);
      return null;
    },
  );
  return () => {
    finished.child.stdin.end();
    return percent;
  };
}

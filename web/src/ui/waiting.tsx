import type { JSX } from "preact";
import { common } from "../text/common";

/** A loading skeleton. */
export function Waiting({ rows = 3, what = common.loading }: { rows?: number; what?: string }): JSX.Element {
  return (
    <div class="waiting" role="status">
      <span class="sr">{what}</span>
      {Array.from({ length: rows }, (_, index) => (
        <div key={index} class="bone" />
      ))}
    </div>
  );
}

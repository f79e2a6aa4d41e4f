/** Sessions as bars on a time axis. */
import type { JSX } from "preact";
import type { SessionRead } from "../api/schema";
import { common } from "../text/common";
import { studio } from "../text/studio";
import { clock } from "./time";

/** More rows would be unreadable. */
const ROWS_MAX = 24;
const ROW = 10;
/** With a shorter range, every bar would fill the width. */
const SPAN_MIN_MS = 60_000;

export function Timeline({ sessions }: { sessions: readonly SessionRead[] }): JSX.Element | null {
  const shown = sessions.slice(0, ROWS_MAX);
  if (shown.length === 0) return null;
  const now = Date.now();
  const from = Math.min(now - SPAN_MIN_MS, ...shown.map(({ opened_at }) => Date.parse(opened_at)));
  const width = now - from;
  const x = (at: string | null | undefined): number => (((at ? Date.parse(at) : now) - from) / width) * 1000;
  const watching = sessions.filter(({ role }) => role === "play").length;
  return (
    <figure class="panel timeline">
      <svg
        viewBox={`0 0 1000 ${shown.length * ROW}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={studio.timeline.says(common.viewers(watching), clock(from))}
        height={Math.min(240, shown.length * 12)}
      >
        {shown.map((session, row) => (
          <rect
            key={session.id}
            class={session.role}
            x={x(session.opened_at)}
            y={row * ROW + 2}
            width={Math.max(4, x(session.closed_at) - x(session.opened_at))}
            height={ROW - 4}
            rx="2"
          />
        ))}
      </svg>
      <figcaption>
        <span>{clock(from)}</span>
        <span class="legend publish">{studio.timeline.publisher}</span>
        <span class="legend play">{studio.viewers}</span>
        <span>{studio.timeline.now}</span>
      </figcaption>
    </figure>
  );
}

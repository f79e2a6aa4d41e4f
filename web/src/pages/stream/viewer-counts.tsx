/** A stream's viewer limit and its expected audience. */
import type { JSX } from "preact";
import type { Stream, UpdateStream } from "../../api/schema";
import { limitTexts } from "../../text/limits";

export const VIEWERS_MAX = 10_000_000;
const NAMES = ["max_viewers", "expected_viewers"] as const;

export function ViewerCountField({ name, stream }: { name: (typeof NAMES)[number]; stream: Stream }): JSX.Element {
  return (
    <label>
      {limitTexts[name].label} <span class="hint">{limitTexts[name].hint}</span>
      <input name={name} type="number" min={1} max={VIEWERS_MAX} defaultValue={stream[name] ?? ""} />
    </label>
  );
}

export function viewerCountsOf(data: FormData): UpdateStream {
  return Object.fromEntries(NAMES.map((name) => [name, Number(data.get(name)) || null]));
}

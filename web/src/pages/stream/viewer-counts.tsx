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

/** Only the fields that changed, because an older control-api refuses them. */
export function viewerCountsOf(form: HTMLFormElement, saved: Stream): UpdateStream {
  const data = new FormData(form);
  const changes: UpdateStream = {};
  for (const name of NAMES) {
    const count = Number(data.get(name)) || null;
    if (count !== (saved[name] ?? null)) changes[name] = count;
  }
  return changes;
}

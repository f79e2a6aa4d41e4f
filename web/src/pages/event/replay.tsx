/** Trims a recording and publishes it as its stream's replay. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import type { Recording, Stream } from "../../api/schema";
import { eventTexts } from "../../text/event";
import { Refusal } from "../../ui/notice";
import { position } from "../../ui/time";
import { useWork } from "../../ui/work";
import { parsePosition } from "../clip";
import { changed } from "../stream/changed";

interface Props {
  stream: Stream;
  recording: Recording;
  /** In seconds. */
  playhead: () => number;
}

export function PublishReplay({ stream, recording, playhead }: Props): JSX.Element {
  const text = eventTexts.replay;
  const { id, trim, duration_ms } = recording;
  const { busy, problem, run } = useWork();
  const [range, setRange] = useState({
    from: position((trim?.from_ms ?? 0) / 1000),
    to: position(Math.ceil((trim?.to_ms ?? duration_ms) / 1000)),
  });
  const [from_ms, to_ms] = [1000 * parsePosition(range.from), 1000 * parsePosition(range.to)];
  const isValid = from_ms < Math.min(to_ms, duration_ms);
  const isPublished = stream.replay === id;
  const path = { stream: stream.id };
  const body = { recording: id, from_ms, ...(to_ms < duration_ms && { to_ms }) };
  const act = (request: () => Promise<unknown>) => () => void run(() => request().then(() => changed(stream.id)));
  return (
    <section class="panel">
      <h2>{text.title}</h2>
      <p role="status">{isPublished ? text.published : recording.draft ? text.draftMeans : text.offer}</p>
      <div class="clip">
        {(["from", "to"] as const).map((end) => (
          <div key={end}>
            <label>
              {text[end]}
              <input
                value={range[end]}
                onInput={({ currentTarget }) => setRange({ ...range, [end]: currentTarget.value })}
              />
            </label>
            <button type="button" onClick={() => setRange({ ...range, [end]: position(playhead()) })}>
              {text.here}
            </button>
          </div>
        ))}
      </div>
      <p class={isValid ? "soft" : "bad-text"}>{isValid ? text.trimMeans : text.invalid}</p>
      <Refusal problem={problem} />
      <div class="actions">
        <button
          type="button"
          class="primary"
          disabled={busy || !isValid}
          onClick={act(() => call("PUT /v1/streams/{stream}/replay", { path, body }))}
        >
          {isPublished ? text.update : text.publish}
        </button>
        {isPublished && (
          <button
            type="button"
            disabled={busy}
            onClick={act(() => call("DELETE /v1/streams/{stream}/replay", { path }))}
          >
            {text.withdraw}
          </button>
        )}
      </div>
    </section>
  );
}

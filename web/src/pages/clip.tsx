/** Selects a part of a recording to download or share. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import type { Range } from "../play/recorded";
import { clip } from "../text/clip";
import { common } from "../text/common";
import { Download } from "../ui/download";
import { position } from "../ui/time";

const DEFAULT_LENGTH_S = 30;

/** Seconds of `90`, `1:30` or `0:01:30`; NaN for anything else. */
export const parsePosition = (text: string): number =>
  /^\d{1,6}(:[0-5]\d){0,2}$/.test(text.trim())
    ? text.split(":").reduce((seconds, part) => seconds * 60 + Number(part), 0)
    : Number.NaN;

interface Props {
  /** The URL of the whole recording. */
  mp4: string;
  /** In seconds. */
  length: number;
  playhead: () => number;
  /** The control that shares the selected part. */
  share?: (range: Range) => ComponentChildren;
}

export function Clip({ mp4, length, playhead, share }: Props): JSX.Element {
  const [range, setRange] = useState(() => {
    const from = playhead() < length - 1 ? playhead() : 0;
    return { from: position(from), to: position(Math.min(from + DEFAULT_LENGTH_S, Math.ceil(length))) };
  });
  const from = parsePosition(range.from);
  const to = parsePosition(range.to);
  const url = new URL(mp4, location.href);
  url.searchParams.set("from", String(from));
  url.searchParams.set("to", String(to));
  return (
    <section class="panel clip" aria-label={common.recordings.clip}>
      {(["from", "to"] as const).map((end) => (
        <div key={end}>
          <label>
            {clip[end]}
            <input value={range[end]} onInput={(event) => setRange({ ...range, [end]: event.currentTarget.value })} />
          </label>
          <button type="button" onClick={() => setRange({ ...range, [end]: position(playhead()) })}>
            {clip.here[end]}
          </button>
        </div>
      ))}
      {from < to && from < length ? (
        <>
          <Download key={url.href} class="button primary" href={url.href}>
            {clip.download}
          </Download>
          {share?.({ from, to })}
        </>
      ) : (
        <p role="status">{clip.invalid}</p>
      )}
      <p class="hint">{clip.keyframes}</p>
    </section>
  );
}

/** Trims the recordings of an event and publishes them as its stream's replay. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import type { PublishedFor, Recording, Stream } from "../../api/schema";
import { eventTexts } from "../../text/event";
import { Confirm } from "../../ui/dialog";
import { position } from "../../ui/time";
import { useWork } from "../../ui/work";
import { parsePosition } from "../clip";
import { type Cut, CutRefusal, getCut, precisePosition, RealCut } from "../clips/cut";
import { changed } from "../stream/changed";
import { lengthOf, locate, offsetOf, type Parts, type Place } from "./parts";
import { Withdraw } from "./withdraw";

interface Props {
  stream: Stream;
  parts: Parts;
  /** In seconds. */
  playhead: () => number;
}

type Ends = Record<"from" | "to", string>;

function statusOf(stream: Stream, recording: Recording): string {
  const text = eventTexts.replay;
  if (stream.replay === recording.id) return text.published;
  if (recording.published_for) return text.earlier;
  return recording.draft ? text.draftMeans : text.offer;
}

/** In milliseconds. A withdrawn replay keeps its trim. */
function publishedRange(parts: Parts): { from: number; to: number } {
  const first = parts.find((part) => part.published_for) ?? parts.findLast((part) => part.trim?.from_ms) ?? parts[0];
  const last =
    parts.findLast((part) => part.published_for) ?? parts.find((part) => part.trim?.to_ms) ?? parts.at(-1) ?? first;
  return {
    from: offsetOf(parts, first) + (first.trim?.from_ms ?? 0),
    to: offsetOf(parts, last) + (last.trim?.to_ms ?? last.duration_ms),
  };
}

async function cutOf(part: Recording, from_ms: number, to_ms: number): Promise<Cut> {
  const endsEarly = to_ms < part.duration_ms;
  if (from_ms === 0 && !endsEarly) return { from_ms, to_ms, exact: true };
  return getCut(part.stream, part.id, { from: String(from_ms / 1000), ...(endsEarly && { to: String(to_ms / 1000) }) });
}

/** What viewers would get, as positions in the whole event. */
async function realCut(parts: Parts, start: Place, end: Place): Promise<Cut> {
  const isOne = start.part === end.part;
  const head = await cutOf(start.part, start.ms, isOne ? end.ms : start.part.duration_ms);
  const tail = isOne ? head : await cutOf(end.part, 0, end.ms);
  return {
    from_ms: offsetOf(parts, start.part) + head.from_ms,
    to_ms: offsetOf(parts, end.part) + tail.to_ms,
    exact: head.exact && tail.exact,
  };
}

export function PublishReplay({ stream, parts, playhead }: Props): JSX.Element {
  const text = eventTexts.replay;
  const recording = parts.find((part) => part.published_for) ?? parts[0];
  const { busy, problem, run } = useWork();
  const stored = publishedRange(parts);
  const shown = { from: position(stored.from / 1000), to: position(Math.ceil(stored.to / 1000)) };
  // Only edits are state, so that the rest follows what another manager publishes.
  const [edited, setEdited] = useState<Partial<Ends>>({});
  const ends = { ...shown, ...edited };
  const [chosen, setChosen] = useState<PublishedFor>();
  const [inexact, setInexact] = useState<Cut>();
  const [withdrawing, setWithdrawing] = useState(false);
  const published_for =
    chosen ?? recording.published_for ?? (stream.visibility === "private" ? "audience" : "everyone");
  // The fields show whole seconds, which must not widen a trim that nobody has touched.
  const from_ms = ends.from === shown.from ? stored.from : 1000 * parsePosition(ends.from);
  const to_ms = ends.to === shown.to ? stored.to : 1000 * parsePosition(ends.to);
  const isValid = from_ms < Math.min(to_ms, lengthOf(parts));
  const isOffered = stream.replay === recording.id;
  const verb = isOffered ? text.update : text.publish;
  const start = locate(parts, from_ms);
  const end = locate(parts, to_ms, "end");
  const publish = async (): Promise<void> => {
    const body = {
      recording: start.part.id,
      from_ms: start.ms,
      ...(end.part !== start.part && { last_recording: end.part.id }),
      ...(end.ms < end.part.duration_ms && { to_ms: end.ms }),
      published_for,
    };
    await call("PUT /v1/streams/{stream}/replay", { path: { stream: stream.id }, body });
    await changed(stream.id);
    setEdited({});
    setChosen(undefined);
  };
  const publishIfExact = async (): Promise<void> => {
    const cut = await realCut(parts, start, end);
    if (cut.exact) return publish();
    setInexact(cut);
  };
  return (
    <section class="panel">
      <h2>{text.title}</h2>
      <p role="status">{statusOf(stream, recording)}</p>
      <TrimFields
        ends={ends}
        onChange={(end) => setEdited({ ...edited, ...end })}
        playhead={playhead}
        disabled={busy}
      />
      <p class={isValid ? "soft" : "bad-text"}>{isValid ? text.trimMeans : text.invalid}</p>
      <ForWhom stream={stream} recording={recording} value={published_for} onChange={setChosen} />
      <CutRefusal problem={problem} />
      <div class="actions">
        <button type="button" class="primary" disabled={busy || !isValid} onClick={() => void run(publishIfExact)}>
          {verb}
        </button>
        {(isOffered || recording.published_for) && (
          <button type="button" disabled={busy} onClick={() => setWithdrawing(true)}>
            {text.withdraw}
          </button>
        )}
      </div>
      {inexact && (
        <Confirm title={text.cutAsk} verb={verb} act={publish} onClose={() => setInexact(undefined)}>
          <RealCut cut={inexact} label={precisePosition} />
        </Confirm>
      )}
      {withdrawing && <Withdraw stream={stream} recording={recording} onClose={() => setWithdrawing(false)} />}
    </section>
  );
}

interface TrimProps {
  ends: Ends;
  onChange: (end: Partial<Ends>) => void;
  playhead: () => number;
  /** Set while the cut is being checked, because the result is valid only for the current `ends`. */
  disabled: boolean;
}

function TrimFields({ ends, onChange, playhead, disabled }: TrimProps): JSX.Element {
  const text = eventTexts.replay;
  return (
    <div class="clip">
      {(["from", "to"] as const).map((end) => (
        <div key={end}>
          <label>
            {text[end]}
            <input
              value={ends[end]}
              disabled={disabled}
              onInput={({ currentTarget }) => onChange({ [end]: currentTarget.value })}
            />
          </label>
          <button type="button" disabled={disabled} onClick={() => onChange({ [end]: position(playhead()) })}>
            {text.here}
          </button>
        </div>
      ))}
    </div>
  );
}

interface ForWhomProps {
  stream: Stream;
  recording: Recording;
  value: PublishedFor;
  onChange: (value: PublishedFor) => void;
}

function ForWhom({ stream, recording, value, onChange }: ForWhomProps): JSX.Element {
  const text = eventTexts.replay;
  const hasAudience = stream.visibility === "private" || stream.audience || recording.published_for === "audience";
  const choices: PublishedFor[] = hasAudience ? ["audience", "everyone"] : ["everyone"];
  return (
    <fieldset>
      <legend>{text.forWhom}</legend>
      {choices.map((choice) => (
        <label key={choice} class="choice">
          <input type="radio" name="published_for" checked={choice === value} onChange={() => onChange(choice)} />
          <span>
            <strong>{text.publishedFor[choice].label}</strong>
            <span class="soft">{text.publishedFor[choice].means}</span>
          </span>
        </label>
      ))}
    </fieldset>
  );
}

/** `/cameras/list`: shows whether each camera is connected and recording, and changes the retention of many at once. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { cameraTexts as text } from "../../text/cameras";
import { retention } from "../../text/retention";
import { words } from "../../ui/notice";
import { VisibilityTag } from "../../ui/parts";
import { useSite } from "../../ui/site";
import { size } from "../../ui/time";
import { useVisible } from "../../ui/visible";
import { retentionOf } from "../stream/retention";
import { type Entry, EntryState, Filter, type Overview, Thumbnail } from "./overview";
import { RecordingTag } from "./recording";
import { ChangeRetention } from "./retention";

const RETENTION_INTERVAL_MS = 60_000;

export function CameraList({ overview }: { overview: Overview }): JSX.Element {
  const { recordings } = useSite();
  const [ticked, setTicked] = useState<string[]>([]);
  const [isEditing, setEditing] = useState(false);
  const shown = overview.found.map(({ stream }) => stream);
  // A camera that the search hides must not lose recordings unseen.
  const selected = shown.filter(({ id }) => ticked.includes(id));
  const isAll = selected.length > 0 && selected.length === shown.length;
  const toggle = (id: string): void =>
    setTicked(ticked.includes(id) ? ticked.filter((each) => each !== id) : [...ticked, id]);
  return (
    <>
      <Filter {...overview} />
      {recordings && shown.length > 0 && (
        <div class="actions camera-selection">
          <label class="check">
            <input
              type="checkbox"
              checked={isAll}
              indeterminate={selected.length > 0 && !isAll}
              onChange={() => setTicked(isAll ? [] : shown.map(({ id }) => id))}
            />
            {text.selectAll}
          </label>
          <button type="button" class="small" disabled={selected.length === 0} onClick={() => setEditing(true)}>
            {retention.change}
          </button>
          <span class="soft" role="status">
            {selected.length > 0 && text.selected(selected.length)}
          </span>
        </div>
      )}
      <ul class="rows">
        {overview.found.map((entry) => (
          <Row
            key={entry.stream.id}
            entry={entry}
            isSelected={ticked.includes(entry.stream.id)}
            onToggle={() => toggle(entry.stream.id)}
          />
        ))}
      </ul>
      {isEditing && <ChangeRetention cameras={selected} onClose={() => setEditing(false)} />}
    </>
  );
}

function Row({
  entry,
  isSelected,
  onToggle,
}: {
  entry: Entry;
  isSelected: boolean;
  onToggle: () => void;
}): JSX.Element {
  const { stream, source } = entry;
  const { recordings } = useSite();
  const row = useRef<HTMLLIElement>(null);
  const isVisible = useVisible(row);
  return (
    <li class="row camera-row" ref={row}>
      {recordings && (
        <label class="check">
          <input type="checkbox" checked={isSelected} onChange={onToggle} aria-label={text.select(stream.title)} />
        </label>
      )}
      <a href={`/streams/${stream.id}`}>
        <span class="row-picture">
          <Thumbnail {...entry} wanted={isVisible} />
        </span>
        <span class="row-text">
          <span class="title">{stream.title}</span>
          <span class="soft">{source?.server}</span>
          {source?.error && <span class="bad-text">{words(source.error)}</span>}
        </span>
        <span class="meta">
          <EntryState {...entry} />
          {recordings && <RecordingTag stream={stream} wanted={isVisible} />}
          <VisibilityTag of={stream.visibility} audience={stream.audience} />
          {recordings && <Kept stream={stream.id} wanted={isVisible} />}
        </span>
      </a>
    </li>
  );
}

function Kept({ stream, wanted }: { stream: string; wanted: boolean }): JSX.Element {
  const { data, error } = useQuery({
    ...retentionOf(stream),
    enabled: wanted,
    staleTime: RETENTION_INTERVAL_MS,
    refetchInterval: RETENTION_INTERVAL_MS,
  });
  if (!data) return <span class="soft">{error && text.retentionUnknown}</span>;
  const days = data.days ?? data.default_days;
  const limits = [days && retention.days(days), data.max_bytes && size(data.max_bytes)].filter(Boolean).join(" · ");
  return <span class="soft">{limits ? text.keeps(limits) : text.keepsAll}</span>;
}

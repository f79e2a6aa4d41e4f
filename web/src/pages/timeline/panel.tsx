/** A stream's recordings as one timeline by clock time, below its player. Times are Unix seconds. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { manages } from "../../api/keystone";
import type { Recording, Stream } from "../../api/schema";
import { clockTime } from "../../play/clock";
import { behind } from "../../play/given";
import { linked } from "../../play/linked";
import { gapsIn, type Range, rangeQuery, unixTime } from "../../play/recorded";
import { LIVE_ZONE_S } from "../../play/timeline";
import { timelineAt, timestamp } from "../../play/urls";
import type { Seeking } from "../../play/use-player";
import { clip as clipText } from "../../text/clip";
import { common } from "../../text/common";
import { timeline as text } from "../../text/timeline";
import { Copy } from "../../ui/copy";
import { Download } from "../../ui/download";
import { Icon } from "../../ui/icons";
import { lazy } from "../../ui/lazy";
import { Note, Refusal } from "../../ui/notice";
import { day, during, period } from "../../ui/time";
import { Gaps, useListing } from "./gaps";
import { DAY, HOUR, MINUTE } from "./local-time";
import { Ruler } from "./ruler";
import { TimeField } from "./time-field";

const ShareInterval = lazy(() => import("../clips/share").then((module) => module.ShareInterval), null);

/** The length of each zoom level, and the distance between its labels. */
const ZOOMS = new Map([
  [10 * MINUTE, MINUTE],
  [HOUR, 5 * MINUTE],
  [6 * HOUR, 30 * MINUTE],
  [DAY, 2 * HOUR],
  [2 * DAY, 4 * HOUR],
  [7 * DAY, DAY],
  [30 * DAY, 3 * DAY],
]);
/** It includes all of yesterday. */
const DEFAULT_ZOOM = 2 * DAY;
/** How much of the view may lie in the future. */
const FUTURE_SHARE = 0.02;
/** A seek that moves the view gets this head start, because listing the new range would delay its playlists. */
const SEEK_HEAD_START_MS = 300;
const DEFAULT_CLIP_S = MINUTE;
/** The edge's limit. */
const CLIP_MAX_S = DAY;

type Ends = Record<keyof Range, number | undefined>;

function viewAround(time: number, length: number, now: number): Range {
  const to = Math.ceil(Math.min(time + length / 2, now + length * FUTURE_SHARE));
  return { from: to - length, to };
}

const includes = ({ from, to }: Range, time: number): boolean => from <= time && time < to;
const rangeOf = ({ from, to }: Ends): Range | undefined => (from && to && from < to ? { from, to } : undefined);

interface Props {
  stream: Stream;
  seeking: Seeking;
  token: string | undefined;
  /** Newest first. `complete` if the stream has no others. */
  recordings: Recording[];
  complete: boolean;
}

/** Shows `time`, or else the newest recording. A short history fills the view. */
function firstView({ recordings, complete }: Props, time: number | undefined): Range {
  const now = Date.now() / 1000;
  const newest = recordings[0];
  const oldest = recordings.at(-1);
  const end = newest?.state === "ready" ? unixTime(newest.started_at) + newest.duration_ms / 1000 : now;
  const recorded = complete && oldest ? Math.min(end - unixTime(oldest.started_at), DEFAULT_ZOOM) : DEFAULT_ZOOM;
  const length = [...ZOOMS.keys()].find((zoom) => zoom >= recorded) ?? DEFAULT_ZOOM;
  return viewAround(time ?? end, length, time ? now : end);
}

export function TimelinePanel(props: Props): JSX.Element {
  const { stream, seeking, token } = props;
  const { replay, play } = seeking;
  const rewound = replay?.origin ? replay.origin + replay.position : replay?.date;
  const [view, setView] = useState(() => firstView(props, rewound));
  const [listAt, setListAt] = useState(0);
  const { data, error, refetch, isPlaceholderData } = useListing(stream.id, view, token, listAt);
  const now = data?.now() ?? Date.now() / 1000;
  const playhead = rewound ?? now;
  const length = view.to - view.from;
  const show = (time: number, zoom = length): void => setView(viewAround(time, zoom, now));
  const move = (seconds: number): void => show(view.from + length / 2 + seconds);
  // The view follows the playhead, unless the viewer has moved away from it.
  const previous = useRef(playhead);
  useEffect(() => {
    if (includes(view, previous.current) && !includes(view, playhead)) show(playhead);
    previous.current = playhead;
  });
  const [asked, setAsked] = useState(() => linked().start?.origin);
  const seek = (time: number): void => {
    setAsked(time);
    setListAt(performance.now() + SEEK_HEAD_START_MS);
    play(time < now - LIVE_ZONE_S ? 0 : undefined, time);
    if (!includes(view, time)) show(time);
  };
  const [clip, setClip] = useState<Ends>();
  const past = { from: view.from, to: Math.min(view.to, now) };
  const gaps = gapsIn(data?.spans ?? [], past);
  const isMissing =
    asked &&
    data &&
    !isPlaceholderData &&
    (gaps.some((gap) => includes(gap, asked)) || (data.oldest && asked < unixTime(data.oldest) - 1));
  const isBadLink = !asked && new URLSearchParams(location.search).get("t");
  return (
    <section class="panel recorded-timeline" aria-label={text.title}>
      <div class="timeline-row">
        <GoTo initial={playhead} onSeek={seek} />
        <Zoom
          length={length}
          onMove={move}
          onZoom={(zoom) => show(includes(view, playhead) ? playhead : view.from + length / 2, zoom)}
        />
      </div>
      <Ruler
        view={view}
        step={ZOOMS.get(length) ?? length}
        recorded={gapsIn(gaps, past)}
        selection={clip && rangeOf(clip)}
        playhead={playhead}
        thumbnail={(time) => timelineAt(seeking, "jpg", token, { at: timestamp(time) })}
        onSeek={seek}
        onMove={move}
      />
      <Refusal problem={error} again={() => void refetch()} />
      {isMissing && <Note>{text.nothingAt(clockTime(asked))}</Note>}
      {isBadLink && <Note tone="warn">{text.badLink}</Note>}
      <div class="timeline-row">
        <p class="soft">
          {during(timestamp(view.from), timestamp(past.to))} · {new Intl.DateTimeFormat().resolvedOptions().timeZone}
          {data?.oldest && ` · ${text.since(day(data.oldest))}`}
        </p>
        <Actions stream={stream} playhead={playhead} now={now} clip={clip} onClip={setClip} />
      </div>
      {clip && (
        <ClipForm
          ends={clip}
          onChange={setClip}
          playhead={playhead}
          url={(range) => timelineAt(seeking, "mp4", token, rangeQuery(range))}
          share={(range) => manages(stream) && <ShareInterval stream={stream} range={range} now={now} />}
        />
      )}
      <Gaps gaps={data?.gaps ?? []} summary={text.gaps} />
    </section>
  );
}

function GoTo({ initial, onSeek }: { initial: number; onSeek: (time: number) => void }): JSX.Element {
  const [time, setTime] = useState<number | undefined>(Math.floor(initial / MINUTE) * MINUTE);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (time) onSeek(time);
  };
  return (
    <form class="timeline-group" onSubmit={submit}>
      <TimeField label={text.dateAndTime} time={time} onChange={setTime} />
      <button type="submit" class="primary" disabled={!time || time < 0}>
        {text.go}
      </button>
    </form>
  );
}

function Zoom({
  length,
  onZoom,
  onMove,
}: {
  length: number;
  onZoom: (length: number) => void;
  onMove: (seconds: number) => void;
}): JSX.Element {
  return (
    <div class="timeline-group">
      <button type="button" aria-label={text.earlier} onClick={() => onMove(-length / 2)}>
        <Icon name="back" />
      </button>
      <select
        aria-label={text.zoom}
        value={length}
        onInput={({ currentTarget }) => onZoom(Number(currentTarget.value))}
      >
        {[...ZOOMS.keys()].map((zoom) => (
          <option key={zoom} value={zoom}>
            {period(zoom)}
          </option>
        ))}
      </select>
      <button type="button" class="later" aria-label={text.later} onClick={() => onMove(length / 2)}>
        <Icon name="back" />
      </button>
    </div>
  );
}

interface ActionsProps {
  stream: Stream;
  playhead: number;
  now: number;
  clip: Ends | undefined;
  onClip: (clip: Ends | undefined) => void;
}

function Actions({ stream, playhead, now, clip, onClip }: ActionsProps): JSX.Element {
  const [shared, setShared] = useState<number>();
  const from = Math.floor(Math.min(playhead, now - DEFAULT_CLIP_S));
  return (
    <>
      <div class="timeline-group">
        <button
          type="button"
          aria-expanded={Boolean(shared)}
          onClick={() => setShared(shared ? undefined : Math.floor(playhead))}
        >
          {text.link}
        </button>
        <button
          type="button"
          aria-expanded={Boolean(clip)}
          onClick={() => onClip(clip ? undefined : { from, to: from + DEFAULT_CLIP_S })}
        >
          {common.recordings.clip}
        </button>
      </div>
      {shared && <Copy label={text.linkTo(clockTime(shared))} value={linkTo(stream.id, shared)} />}
      {shared && stream.visibility === "private" && <PrivateLinkNote stream={stream} />}
    </>
  );
}

function PrivateLinkNote({ stream }: { stream: Stream }): JSX.Element {
  return (
    <Note tone="warn">
      {behind() === "" ? text.linkIsPrivate : text.linkHasAccess} {manages(stream) && text.shareInstead}
    </Note>
  );
}

function linkTo(stream: string, time: number): string {
  const url = new URL(`/watch/${stream}${behind()}`, location.href);
  url.search += `${url.search && "&"}t=${timestamp(time).replace(".000", "")}`;
  return url.href;
}

interface ClipProps {
  ends: Ends;
  onChange: (ends: Ends) => void;
  playhead: number;
  url: (range: Range) => string;
  share: (range: Range) => ComponentChildren;
}

function ClipForm({ ends, onChange, playhead, url, share }: ClipProps): JSX.Element {
  const range = rangeOf(ends);
  return (
    <div class="timeline-row">
      {(["from", "to"] as const).map((end) => (
        <div key={end} class="timeline-group">
          <TimeField label={clipText[end]} time={ends[end]} onChange={(time) => onChange({ ...ends, [end]: time })} />
          <button type="button" onClick={() => onChange({ ...ends, [end]: Math.floor(playhead) })}>
            {clipText.here[end]}
          </button>
        </div>
      ))}
      {range && range.to - range.from <= CLIP_MAX_S ? (
        <>
          <Download key={url(range)} class="button primary" href={url(range)}>
            {clipText.download}
          </Download>
          {share(range)}
        </>
      ) : (
        <p role="status">{text.badClip}</p>
      )}
      <p class="hint">{clipText.keyframes}</p>
    </div>
  );
}

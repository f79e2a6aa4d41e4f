/** A range of the timeline with its gaps. A click seeks, and a drag moves the range. Times are Unix seconds. */
import type { JSX } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import { clockTime } from "../../play/clock";
import type { Range } from "../../play/recorded";
import { Thumbnail } from "../../play/seek-bar";
import { thumbnailTime } from "../../play/timeline";
import { bar } from "../../text/bar";
import { locale } from "../../text/language";
import { timeline as text } from "../../text/timeline";
import { hour } from "../../ui/time";
import { type Tick, ticksIn } from "./local-time";

const DRAG_MIN_PX = 6;
const KEYBOARD_STEPS = 120;

interface Props {
  view: Range;
  /** The time between two labels, in seconds. */
  step: number;
  recorded: Range[];
  selection: Range | undefined;
  playhead: number;
  thumbnail: (time: number) => string;
  onSeek: (time: number) => void;
  onMove: (seconds: number) => void;
}

export function Ruler({ view, step, recorded, selection, playhead, thumbnail, onSeek, onMove }: Props): JSX.Element {
  const length = view.to - view.from;
  const { pointer, dragged, handlers } = usePointer(
    (share) => onSeek(view.from + share * length),
    (share) => onMove(-share * length),
  );
  const share = (time: number): number => (time - view.from) / length + dragged;
  const place = ({ from, to }: Range) => ({ "--from": share(from), "--to": share(to) });
  const ticks = useMemo(
    () => ticksIn(view, step).map((tick) => ({ ...tick, label: tickLabel(tick) })),
    [view.from, step, locale()],
  );
  const pointed = view.from + (pointer ?? 0) * length;
  const span = recorded.find(({ from, to }) => from <= pointed && pointed < to);
  return (
    <div class="ruler" style={{ "--pointer": pointer }} {...handlers}>
      <div class="ruler-track" aria-hidden="true">
        {recorded.map((range) => (
          <span key={range.from} class="recorded" style={place(range)} />
        ))}
        {selection && <span class="selection" style={place(selection)} />}
        {ticks.map(({ time, startsDay, isMinor, label }) => (
          <span key={time} class="tick" data-day={startsDay} data-minor={isMinor} style={{ "--from": share(time) }}>
            {label}
          </span>
        ))}
        <span class="playhead" style={{ "--from": share(playhead) }} />
      </div>
      <input
        type="range"
        class="sr"
        aria-label={text.title}
        aria-valuetext={clockTime(playhead)}
        max={KEYBOARD_STEPS}
        value={Math.round(share(playhead) * KEYBOARD_STEPS)}
        onInput={({ currentTarget }) => {
          const time = view.from + (Number(currentTarget.value) * length) / KEYBOARD_STEPS;
          // Playback from within a gap starts at its end, so a step back would never cross it.
          const before = recorded.findLast(({ from }) => time < playhead && from <= time);
          onSeek(before && before.to <= time ? Math.max(before.from, before.to - length / KEYBOARD_STEPS) : time);
        }}
      />
      {pointer !== undefined && dragged === 0 && (
        <div class="seek-preview" aria-hidden="true">
          {span ? (
            <Thumbnail url={thumbnail(Math.max(span.from, thumbnailTime(pointed, view.to, view.from)))} />
          ) : (
            <p>{bar.gap}</p>
          )}
          {clockTime(pointed)}
        </div>
      )}
    </div>
  );
}

const tickLabel = ({ time, startsDay }: Tick): string =>
  startsDay
    ? new Date(time * 1000).toLocaleDateString(locale(), { month: "short", day: "numeric" })
    : hour(time * 1000);

interface Pointer {
  pointer: number | undefined;
  dragged: number;
  handlers: Record<string, (event: PointerEvent) => void>;
}

/** Tells clicks from drags. Places and distances are shares of the element's width. */
function usePointer(onClick: (share: number) => void, onDrag: (share: number) => void): Pointer {
  const [state, setState] = useState<Omit<Pointer, "handlers">>({ pointer: undefined, dragged: 0 });
  const pressedX = useRef<number | undefined>(undefined);
  const read = ({ currentTarget, clientX }: PointerEvent) => {
    const { left, width } = (currentTarget as HTMLElement).getBoundingClientRect();
    const distance = clientX - (pressedX.current ?? clientX);
    return { pointer: (clientX - left) / width, dragged: Math.abs(distance) < DRAG_MIN_PX ? 0 : distance / width };
  };
  const leave = (): void => {
    pressedX.current = undefined;
    setState({ pointer: undefined, dragged: 0 });
  };
  const handlers: Pointer["handlers"] = {
    onPointerDown(event) {
      if (event.button !== 0) return;
      (event.currentTarget as HTMLElement).setPointerCapture(event.pointerId);
      pressedX.current = event.clientX;
    },
    onPointerMove: (event) => setState(read(event)),
    onPointerUp(event) {
      const { pointer, dragged } = read(event);
      if (dragged !== 0) onDrag(dragged);
      else if (pressedX.current !== undefined) onClick(pointer);
      leave();
    },
    onPointerCancel: leave,
    onPointerLeave: leave,
  };
  return { ...state, handlers };
}

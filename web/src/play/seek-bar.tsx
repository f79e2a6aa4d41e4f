/** The time, the seek bar with its thumbnails, and the "Live" button. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { bar } from "../text/bar";
import { common } from "../text/common";
import { position as offset } from "../ui/time";
import { clockTime } from "./clock";
import type { Timeline } from "./timeline";

export function SeekBar({ timeline }: { timeline: Timeline }): JSX.Element {
  const { position, start, end, gaps, origin, date, live, goLive } = timeline;
  const share = (time: number): number => Math.min(1, (time - start) / (end - start));
  const timeAt = (part: number): number => start + part * (end - start);
  const label = (time: number): string => (origin ? clockTime(origin + time) : offset(time));
  const track = useRef<HTMLDivElement>(null);
  /** The pointer's place on the bar, from 0 to 1. */
  const [pointer, setPointer] = useState<number>();
  const dragging = useRef(false);
  const locate = ({ clientX }: PointerEvent): number => {
    const { left, width } = (track.current as HTMLElement).getBoundingClientRect();
    return Math.max(0, Math.min(1, (clientX - left) / width));
  };
  const press = (event: PointerEvent): void => {
    if (event.button !== 0) return;
    track.current?.setPointerCapture(event.pointerId);
    dragging.current = true;
    setPointer(locate(event));
  };
  const leave = (): void => {
    dragging.current = false;
    setPointer(undefined);
  };
  const release = (event: PointerEvent): void => {
    if (dragging.current) timeline.seek(timeAt(locate(event)));
    leave();
  };
  const played = dragging.current ? pointer : share(position);
  const pointed = timeAt(pointer ?? 0);
  return (
    <div class="seek-row">
      <span class="time" aria-hidden="true">
        {label(position)}
        {!origin && ` / ${label(end)}`}
        {!origin && date && <span class="date">{clockTime(date)}</span>}
      </span>
      <div
        ref={track}
        class="seek"
        style={{ "--played": played, "--buffered": share(timeline.buffered), "--pointer": pointer }}
        onPointerDown={press}
        onPointerMove={(event) => setPointer(locate(event))}
        onPointerUp={release}
        onPointerCancel={leave}
        onPointerLeave={leave}
      >
        {gaps.map(({ from, to }) => (
          <span key={to} class="gap" style={{ "--from": share(from), "--to": share(to) }} />
        ))}
        {/* For keyboards and screen readers only, because iOS ignores taps on the track of a range input. */}
        <input
          type="range"
          aria-label={bar.seek}
          aria-valuetext={live ? common.live : origin ? label(position) : bar.position(label(position), label(end))}
          min={Math.floor(start)}
          max={Math.floor(end)}
          value={Math.floor(position)}
          onInput={({ currentTarget }) => timeline.skip(Number(currentTarget.value) - position)}
        />
        {pointer !== undefined && (
          <div class="seek-preview" aria-hidden="true">
            {gaps.some(({ from, to }) => from <= pointed && pointed < to) ? (
              <p>{bar.gap}</p>
            ) : (
              <Thumbnail url={timeline.thumbnail(pointed)} />
            )}
            {label(pointed)}
          </div>
        )}
      </div>
      {goLive && (
        <button
          type="button"
          class="press to-live"
          aria-label={live ? common.live : common.recordings.toLive}
          aria-disabled={live}
          onClick={goLive}
        >
          {common.live}
        </button>
      )}
    </div>
  );
}

/** Requests one image at a time, because the edge decodes a frame for each. The previous one stays meanwhile. */
export function Thumbnail({ url }: { url: string }): JSX.Element {
  const [src, setSrc] = useState(url);
  const [settled, setSettled] = useState<{ src: string; ok: boolean }>();
  useEffect(() => {
    if (settled?.src === src) setSrc(url);
  }, [url, settled]);
  return (
    <img
      src={src}
      alt=""
      hidden={!settled?.ok}
      onLoad={() => setSettled({ src, ok: true })}
      onError={() => setSettled({ src, ok: false })}
    />
  );
}

import { isPaused } from "../play/pause";
import { type Timeline, useTimeline } from "../play/timeline";
import type { Playing } from "../play/use-player";

/** Tracks the timeline while the control bar is hidden, so that a page with its own controls can still seek. */
export function HiddenTimeline(props: {
  video: HTMLVideoElement | null;
  playing: Playing;
  onTimeline: (timeline: Timeline | undefined) => void;
}): null {
  const { video, playing } = props;
  const paused = video !== null && isPaused(video);
  props.onTimeline(useTimeline(video, playing, paused, paused || playing.way === "recording"));
  return null;
}

import { isPaused } from "../play/pause";
import { type Timeline, useTimeline } from "../play/timeline";
import type { Playing } from "../play/use-player";

/** Keeps the timeline in place of the control bar, for pages with controls of their own. */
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

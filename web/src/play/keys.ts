/** The player's keyboard shortcuts. */
import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { type Controls, rootOf, supportsPictureInPicture } from "./controls";
import { SKIP_S, type Timeline } from "./timeline";

const VOLUME_STEP = 0.1;
const ARROW_STEP_S = 5;

type Action = (() => void) | undefined;

interface Targets {
  controls: Controls;
  timeline: Timeline | undefined;
  theatre: Action;
  toggleCaptions: Action;
}

/** Letters and Space work on the whole page, except on other sites. Arrows, Home and End need the focus in the player. */
function shortcuts(focus: Element, { controls, timeline, theatre, toggleCaptions }: Targets): Record<string, Action> {
  const inside = focus.closest(".stage") !== null;
  if (focus.closest(inside ? "select" : "input, select, textarea, [contenteditable]")) return {};
  const { sound, setSound } = controls;
  const skip = (seconds: number) => timeline && (() => timeline.skip(seconds));
  const changeVolume = (by: number) => () => setSound({ volume: Math.max(0, Math.min(1, sound.volume + by)) });
  const onSeekBar = focus.closest(".seek") !== null;
  const navigation = {
    arrowleft: skip(-ARROW_STEP_S),
    arrowright: skip(ARROW_STEP_S),
    arrowup: onSeekBar ? skip(ARROW_STEP_S) : changeVolume(VOLUME_STEP),
    arrowdown: onSeekBar ? skip(-ARROW_STEP_S) : changeVolume(-VOLUME_STEP),
    home: timeline && (() => timeline.seek(timeline.start)),
    end: timeline && (() => timeline.seek(timeline.end)),
  };
  return {
    " ": focus.closest("button, a, summary, label") ? undefined : controls.togglePause,
    k: controls.togglePause,
    m: () => setSound({ muted: !sound.muted }),
    f: controls.fullScreen,
    i: supportsPictureInPicture() ? controls.togglePictureInPicture : undefined,
    t: theatre,
    c: toggleCaptions,
    j: skip(-SKIP_S),
    l: skip(SKIP_S),
    ...((onSeekBar || (inside && !focus.matches("input"))) && navigation),
  };
}

export function useKeys(video: RefObject<HTMLVideoElement | null>, targets: Targets): void {
  const latest = useRef(targets);
  latest.current = targets;
  // A passive effect runs only after the controls are shown, and would miss a key in between.
  useLayoutEffect(() => {
    const root = rootOf(video.current);
    const scope = (root instanceof ShadowRoot ? root : window) as Pick<
      Window,
      "addEventListener" | "removeEventListener"
    >;
    const onKeyDown = (event: KeyboardEvent): void => {
      if (event.ctrlKey || event.metaKey || event.altKey || root.querySelector("dialog[open]")) return;
      const target = event.target instanceof Element ? event.target : document.body;
      // In full screen, the focus can be left on the page behind the player.
      const { fullscreenElement } = root;
      const focus = fullscreenElement && !fullscreenElement.contains(target) ? fullscreenElement : target;
      const action = shortcuts(focus, latest.current)[event.key?.toLowerCase()];
      if (!action) return;
      event.preventDefault();
      action();
      latest.current.controls.wake();
    };
    scope.addEventListener("keydown", onKeyDown);
    return () => scope.removeEventListener("keydown", onKeyDown);
  }, []);
}

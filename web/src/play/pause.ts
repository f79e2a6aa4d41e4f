/** The viewer's pause is an attribute of the element, so that it outlasts sessions and changes of protocol. */

export const PAUSE_CHANGE = "pausechange";

export const isPaused = (video: HTMLVideoElement): boolean => video.hasAttribute("data-paused");

export function setPaused(video: HTMLVideoElement, paused: boolean): void {
  if (paused === isPaused(video)) return;
  video.toggleAttribute("data-paused", paused);
  video.dispatchEvent(new Event(PAUSE_CHANGE));
  if (paused) video.pause();
  else autoplay(video);
}

/** Plays unless the viewer has paused. If the browser refuses, plays muted; if it refuses that too, pauses. */
export function autoplay(video: HTMLVideoElement): void {
  if (isPaused(video)) return;
  video.play().catch(({ name }: Error) => {
    // Other errors mean that the source has changed or failed, which its session handles.
    if (name !== "NotAllowedError") return;
    if (video.muted) return setPaused(video, true);
    video.muted = true;
    autoplay(video);
  });
}

/** A pause is an attribute of the element, so that it outlasts sessions and changes of protocol. */

export const PAUSE_CHANGE = "pausechange";

export const isPaused = (video: HTMLVideoElement): boolean => video.hasAttribute("data-paused");

export const isPausedByViewer = (video: HTMLVideoElement): boolean => video.getAttribute("data-paused") === "true";

/** `"hidden"` is an interruption: the browser paused while the page was hidden. */
export function setPaused(video: HTMLVideoElement, paused: boolean | "hidden"): void {
  const wasPaused = isPaused(video);
  if (paused) video.setAttribute("data-paused", `${paused}`);
  else video.removeAttribute("data-paused");
  // WebKit resumes by itself after an interruption, which must not undo a pause that was requested during it.
  if (paused === true && video.paused && document.hidden)
    video.addEventListener("play", () => isPaused(video) && pause(video), { once: true, capture: true });
  if (wasPaused === isPaused(video)) return;
  video.dispatchEvent(new Event(PAUSE_CHANGE));
  if (paused) pause(video);
  else autoplay(video);
}

/** WebKit does not resume after an interruption if `pause()` was called during it. */
function pause(video: HTMLVideoElement): void {
  if (!video.paused) video.pause();
}

/** Shows a pause that the browser made. In a hidden page it is not the viewer's, and ends when the page is shown. */
export function adoptPause(video: HTMLVideoElement): void {
  if (isPaused(video)) return;
  setPaused(video, document.hidden ? "hidden" : true);
  document.addEventListener("visibilitychange", function resume() {
    // WebKit can report its pause before it reports that the page was hidden.
    if (document.hidden) return;
    document.removeEventListener("visibilitychange", resume);
    if (!isPausedByViewer(video)) setPaused(video, false);
  });
}

/** Plays unless the viewer has paused. If the browser refuses, plays muted; if it refuses that too, pauses. */
export function autoplay(video: HTMLVideoElement): void {
  if (isPaused(video)) return;
  video.play().catch(({ name }: Error) => {
    // Other errors mean that the source has changed or failed, which its session handles.
    if (name !== "NotAllowedError") return;
    if (video.muted) return adoptPause(video);
    video.muted = true;
    autoplay(video);
  });
}

/** Media keys, picture-in-picture, a call or unplugged headphones pause and resume the element without the player's buttons. */
import { adoptPause, autoplay, isPaused, setPaused } from "./pause";

/** An iPhone pauses the video when it leaves full screen. The two events come in either order, within this time. */
const FULLSCREEN_EXIT_MS = 1_000;

export function followSystemPauses(video: HTMLVideoElement): void {
  let pausedAt = Number.NEGATIVE_INFINITY;
  let exitedAt = Number.NEGATIVE_INFINITY;
  video.addEventListener("pause", () => {
    // A source that ends, fails or is replaced pauses too, and the next one must start by itself.
    if (!video.paused || isPaused(video) || video.ended || video.error || video.readyState === 0) return;
    pausedAt = performance.now();
    if (pausedAt - exitedAt > FULLSCREEN_EXIT_MS) return adoptPause(video);
    exitedAt = Number.NEGATIVE_INFINITY;
    autoplay(video);
  });
  video.addEventListener("play", () => video.paused || setPaused(video, false));
  video.addEventListener("webkitendfullscreen", () => {
    exitedAt = performance.now();
    if (exitedAt - pausedAt <= FULLSCREEN_EXIT_MS) setPaused(video, false);
  });
}

/**
 * On iOS, hls.js uses a managed media source and turns off AirPlay. A second source that a receiver can load turns it on again. WebKit
 * switches to that source when the viewer picks a receiver, and hls.js then detaches.
 */

export const HLS_TYPE = "application/vnd.apple.mpegurl";

const offered = (video: HTMLVideoElement): HTMLSourceElement | null =>
  video.querySelector(`source[type="${HLS_TYPE}"]`);

/** Call this after hls.js has attached. */
export function offerAirPlay(video: HTMLVideoElement, url: string): void {
  if (!video.querySelector("source") || !("webkitShowPlaybackTargetPicker" in video)) return;
  video.append(Object.assign(document.createElement("source"), { src: url, type: HLS_TYPE }));
  video.disableRemotePlayback = false;
}

export function isOnAirPlay(video: HTMLVideoElement): boolean {
  const source = offered(video);
  return source !== null && source.src === video.currentSrc;
}

/** After a switch, hls.js leaves both sources in the element, where the next session would find them. */
export function withdrawAirPlay(video: HTMLVideoElement): void {
  if (!offered(video)) return;
  for (const source of video.querySelectorAll("source")) source.remove();
  video.load();
}

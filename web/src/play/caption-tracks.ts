/**
 * Shows captions on the video's text tracks, so that the system's caption style and an iPhone's full screen apply. Each track has one cue with its
 * current text, because the media time restarts with every session.
 */

/** The track of CEA-608 captions. Other tracks are named by their language. */
export const CC1 = "CC1";
const TRACKS_MAX = 64;

/** A text track cannot be removed, so all sessions of an element share them. One without a cue is not offered. */
const elements = new WeakMap<HTMLVideoElement, Map<string, { track: TextTrack; cue?: VTTCue }>>();

/** Takes plain text. An empty one keeps the track in the menu. */
export function showCaption(video: HTMLVideoElement, name: string, text: string): void {
  const tracks = elements.get(video) ?? new Map<string, { track: TextTrack; cue?: VTTCue }>();
  elements.set(video, tracks);
  const shown = tracks.get(name);
  const escaped = text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
  if (shown ? shown.cue?.text === escaped : tracks.size >= TRACKS_MAX) return;
  removeCaptions(video, name);
  const track = shown?.track ?? video.addTextTrack("captions", name, name === CC1 ? "" : name);
  const cue = new VTTCue(0, Number.MAX_SAFE_INTEGER, escaped);
  track.addCue(cue);
  tracks.set(name, { track, cue });
}

export function removeCaptions(video: HTMLVideoElement, name: string): void {
  const shown = elements.get(video)?.get(name);
  shown?.cue?.track?.removeCue(shown.cue);
  delete shown?.cue;
}

import { LIVE_BASE, onServer } from "../config";

/** Adds the token to a URL, if there is one. */
export function withToken(playlist: string, token: string | undefined): string {
  if (token === undefined) return playlist;
  const url = new URL(playlist, location.href);
  url.searchParams.set("token", token);
  return url.href;
}

/** The URL of a recording's playlist (`m3u8`), file (`mp4`), or thumbnail (`jpg`) at a second. */
export const recordingAt = (
  { stream, id, server }: { stream: string; id: string; server?: string | undefined },
  kind: "m3u8" | "mp4" | "jpg",
  token: string | undefined,
  second?: number,
): string =>
  withToken(
    onServer(`${LIVE_BASE}/${stream}/${id}.${kind}${second === undefined ? "" : `?at=${second}`}`, server),
    token,
  );

/** RFC 3339 for a Unix time in seconds. */
export const timestamp = (seconds: number): string => new Date(Math.round(seconds * 1000)).toISOString();

/** The URL of a playlist, file or thumbnail of a stream's timeline. */
export const timelineAt = (
  { stream, server }: { stream: string; server?: string | undefined },
  kind: "m3u8" | "mp4" | "jpg",
  token: string | undefined,
  query: Record<string, string>,
): string =>
  withToken(onServer(`${LIVE_BASE}/${stream}/timeline.${kind}?${new URLSearchParams(query)}`, server), token);

/** The URL of the captions of a recording, or of the stream's timeline if `id` is `timeline`. */
export const captionsAt = (
  { stream, id, server }: { stream: string; id: string; server?: string | undefined },
  kind: "json" | "vtt",
  token: string | undefined,
  query: Record<string, string>,
): string =>
  withToken(onServer(`${LIVE_BASE}/${stream}/${id}/captions.${kind}?${new URLSearchParams(query)}`, server), token);

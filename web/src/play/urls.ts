import { LIVE_BASE } from "../config";

/** A playlist with its token; `undefined` for none. */
export function addressed(playlist: string, token: string | undefined): string {
  if (token === undefined) return playlist;
  const url = new URL(playlist, location.href);
  url.searchParams.set("token", token);
  return url.href;
}

/** An address of a recording: its playlist (`m3u8`), file (`mp4`) or the picture (`jpg`) of a second. */
export const recordingAt = (
  { stream, id }: { stream: string; id: string },
  kind: "m3u8" | "mp4" | "jpg",
  token: string | undefined,
  second?: number,
): string => addressed(`${LIVE_BASE}/${stream}/${id}.${kind}${second === undefined ? "" : `?at=${second}`}`, token);

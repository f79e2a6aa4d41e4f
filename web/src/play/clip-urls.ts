/** Derives a clip's playlist, caption and thumbnail URLs from its link's, keeping the credential and interval. */
import type { OpenedClip } from "../api/schema";

export type ClipUrls = Pick<OpenedClip, "hls" | "picture" | "from" | "to">;

function withQuery(address: string, query: Record<string, string>): URL {
  const url = new URL(address, location.href);
  for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
  return url;
}

export const clipPlaylist = ({ hls }: ClipUrls, query: Record<string, string>): string => withQuery(hls, query).href;

export function clipCaptions({ hls }: ClipUrls, query: Record<string, string>): string {
  const url = withQuery(hls, query);
  url.pathname = url.pathname.replace(/\.m3u8$/, "/captions.json");
  return url.href;
}

/** `position` is in seconds. Gaps are cut out of a clip, so after one this shows an earlier moment. */
export function clipThumbnail({ picture, from }: ClipUrls, position: number): string {
  return withQuery(picture, { at: new Date(Date.parse(from) + position * 1000).toISOString() }).href;
}

/** Queries of a stream's recordings. `who` is part of their keys, as for the stream. */
import { queryOptions } from "@tanstack/preact-query";
import { statusToken } from "../play/given";
import { call, manages } from "./keystone";
import { hasJoined, join } from "./membership";
import { asViewer, paged, queries, SOON_MS, stream as streamQuery } from "./queries";
import type { Recording, Stream } from "./schema";
import { previewToken as previewTokenQuery } from "./sources";

const PAGE_SIZE = 24;

export const knownStream = (stream: string, who: string): Promise<Stream> =>
  queries.ensureQueryData(streamQuery(stream, who));

/** A manager's token for whole recordings, including drafts and what was trimmed. */
export const previewToken = (stream: string): Promise<string> => queries.fetchQuery(previewTokenQuery(stream));

/**
 * A public stream is read and played anonymously, but its private recordings need a member's token. Other accounts do not
 * take one, because it would name them in the attendance.
 */
async function joinIfPrivate(stream: string, who: string, seen: Recording[]): Promise<void> {
  if (who === "" || hasJoined(stream) || !seen.some((each) => each.private)) return;
  if ((await statusToken(stream)) !== undefined) return;
  if (manages(await knownStream(stream, who))) return;
  await join(stream);
  await queries.resetQueries({ queryKey: ["play-token", stream] });
}

export function recordings(stream: string, who: string) {
  const key = ["recordings", stream, who];
  const read = async (cursor: string | undefined, signal: AbortSignal) => {
    // Only the account shows whether the user is a member. Later reads do without it, to spare renewals of the sign-in.
    const asksAccount = who !== "" && queries.getQueryData(key) === undefined;
    const replay = queries.getQueryData<Stream>(["stream", stream, who])?.replay;
    const page = await asViewer(stream, who, (token, anonymous) =>
      call("GET /v1/streams/{stream}/recordings", {
        path: { stream },
        query: { limit: PAGE_SIZE, cursor, token },
        signal,
        anonymous: anonymous && (token !== undefined || !asksAccount),
      }),
    );
    await joinIfPrivate(stream, who, page.items);
    // The replay may be on a later page, and be the only private recording.
    if (asksAccount && replay && !page.items.some(({ id }) => id === replay))
      await queries.prefetchQuery(recording(stream, replay, who));
    return page;
  };
  return paged(key, read, SOON_MS);
}

export const recording = (stream: string, id: string, who: string) =>
  queryOptions({
    queryKey: ["recordings", stream, who, id],
    queryFn: async ({ signal }) => {
      const found = await asViewer(stream, who, (token, anonymous) =>
        call("GET /v1/streams/{stream}/recordings/{recording}", {
          path: { stream, recording: id },
          query: { token },
          signal,
          anonymous,
        }),
      );
      await joinIfPrivate(stream, who, [found]);
      return found;
    },
    refetchInterval: ({ state }) => ["recording", "saving"].includes(state.data?.state ?? "") && SOON_MS,
  });

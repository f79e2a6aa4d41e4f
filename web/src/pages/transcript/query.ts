/** Loads the captions of a recording, or of all recordings of an event, for the transcript and the caption files. */
import { keepPreviousData, type UseQueryResult, useQuery } from "@tanstack/preact-query";
import type { Recording } from "../../api/schema";
import { type CaptionList, getCaptions } from "../../play/recorded-captions";
import { captionsAt } from "../../play/urls";
import { usePlayToken } from "../../ui/recordings";
import { lengthOf, type Parts } from "../event/parts";

/** While the recording grows. */
const POLL_INTERVAL_MS = 30_000;

/** One play token for all of an event's recordings. */
export const usePartsToken = (parts: Parts): ReturnType<typeof usePlayToken> =>
  usePlayToken(
    parts[0].stream,
    parts.some((part) => part.private || part.draft || part.trim),
  );

async function getJoined(parts: Parts, token: string | undefined, wanted?: string): Promise<CaptionList> {
  const query = wanted ? { language: wanted } : {};
  const lists = await Promise.all(parts.map((part) => getCaptions(captionsAt(part, "json", token, query))));
  const language = lists.find((list) => list.language)?.language ?? null;
  if (!wanted && language && lists.some((list) => list.language && list.language !== language))
    return getJoined(parts, token, language);
  const languages = new Map(lists.flatMap((list) => list.languages).map((each) => [each.language, each]));
  const captions = lists.flatMap((list, index) => {
    const offset = lengthOf(parts.slice(0, index));
    return list.captions.map((each) => ({ ...each, start_ms: each.start_ms + offset, end_ms: each.end_ms + offset }));
  });
  return { languages: [...languages.values()], language, captions };
}

/** Without `language`, loads the first language. The captions of `later` recordings follow without a break. */
export function useCaptionList(
  recording: Recording,
  language?: string,
  later: Recording[] = [],
): UseQueryResult<CaptionList> {
  const parts: Parts = [recording, ...later];
  const token = usePartsToken(parts);
  return useQuery({
    // The token decides whether the trim applies.
    queryKey: ["captions", recording.id, recording.state, language, token.value, ...later.map(({ id }) => id)],
    queryFn: () => getJoined(parts, token.value, language),
    enabled: token.ready,
    placeholderData: keepPreviousData,
    refetchInterval: recording.state === "recording" && POLL_INTERVAL_MS,
  });
}

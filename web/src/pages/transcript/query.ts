import { keepPreviousData, type UseQueryResult, useQuery } from "@tanstack/preact-query";
import type { Recording } from "../../api/schema";
import { type CaptionList, getCaptions } from "../../play/recorded-captions";
import { captionsAt } from "../../play/urls";
import { useRecordingToken } from "../../ui/recordings";

/** While the recording grows. */
const POLL_INTERVAL_MS = 30_000;

/** Without `language`, returns the first. */
export function useCaptionList(recording: Recording, language?: string): UseQueryResult<CaptionList> {
  const token = useRecordingToken(recording);
  return useQuery({
    // The token decides whether the trim applies.
    queryKey: ["captions", recording.id, recording.state, language, token.value],
    queryFn: () => getCaptions(captionsAt(recording, "json", token.value, language ? { language } : {})),
    enabled: token.ready,
    placeholderData: keepPreviousData,
    refetchInterval: recording.state === "recording" && POLL_INTERVAL_MS,
  });
}

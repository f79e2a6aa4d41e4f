/** Whether a camera really records, which its setting alone does not say. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { call } from "../../api/keystone";
import { LATER_MS, SOON_MS } from "../../api/queries";
import type { Stream } from "../../api/schema";
import { cameraTexts as text } from "../../text/cameras";
import { studio } from "../../text/studio";
import { Note, Refusal } from "../../ui/notice";
import { State } from "../../ui/parts";
import { useWork } from "../../ui/work";
import { changed } from "../stream/changed";

const TONES = { on: "good", off: "plain", onDemand: "plain", stopped: "warn", unknown: "warn" } as const;
type RecordingState = keyof typeof TONES;

/** `undefined` while it loads, which it does only if it is `wanted`. */
function useRecordingState({ stream, wanted }: { stream: Stream; wanted: boolean }): RecordingState | undefined {
  const { id, live, record, rehearsal, on_demand } = stream;
  const canRecord = Boolean(live) && !rehearsal;
  const { data: isRunning, error } = useQuery({
    queryKey: ["recordings", id, "running", live?.since],
    queryFn: async ({ signal }) => {
      const { items } = await call("GET /v1/streams/{stream}/recordings", {
        path: { stream: id },
        query: { limit: 1 },
        signal,
      });
      return items[0]?.state === "recording";
    },
    enabled: wanted && canRecord,
    refetchInterval: ({ state }) => (state.data === Boolean(record) ? LATER_MS : SOON_MS),
  });
  if (canRecord && error) return "unknown";
  if (canRecord && isRunning === undefined) return undefined;
  if (canRecord && isRunning) return "on";
  if (!record) return "off";
  return on_demand && !live && !rehearsal ? "onDemand" : "stopped";
}

export function RecordingTag(props: { stream: Stream; wanted: boolean; only?: RecordingState }): JSX.Element | null {
  const state = useRecordingState(props);
  if (!state || (props.only && state !== props.only)) return null;
  return <State is={text.recording[state]} tone={TONES[state]} />;
}

/** A rehearsal and a lost connection have notices of their own. */
export function RecordingWarning({ stream }: { stream: Stream }): JSX.Element | null {
  const state = useRecordingState({ stream, wanted: true });
  const { busy, problem, run } = useWork();
  if (state !== "stopped" || !stream.live || stream.rehearsal) return null;
  const start = async (): Promise<void> => {
    await call("POST /v1/streams/{stream}/recordings", { path: { stream: stream.id } });
    await changed(stream.id);
  };
  return (
    <Note tone="warn">
      <p>{text.shouldRecord}</p>
      <button type="button" class="small" disabled={busy} onClick={() => void run(start)}>
        {studio.recordings.start}
      </button>
      <Refusal problem={problem} />
    </Note>
  );
}

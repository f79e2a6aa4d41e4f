/** The camera, server or recordings that an edge pulls and publishes as the stream. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Source, SourceState, Stream } from "../../api/schema";
import { source as sourceQuery } from "../../api/sources";
import { cameraTexts } from "../../text/cameras";
import { sourceTexts as text } from "../../text/source";
import { Confirm } from "../../ui/dialog";
import { Refusal, words } from "../../ui/notice";
import { State, Waiting } from "../../ui/parts";
import { day } from "../../ui/time";
import { isCamera, type StreamKind, useMaySetSources } from "../cameras/kind";
import { AllowNetwork, refusedHost } from "../cameras/network";
import { SourceForm } from "./source-form";

const TONES: Record<SourceState, "good" | "warn" | "bad" | "plain"> = {
  idle: "plain",
  waiting: "warn",
  connecting: "warn",
  live: "good",
  standby: "good",
  failed: "bad",
};

/** A `brief` card does not offer to remove the source. */
export function SourceCard({ stream, brief }: { stream: Stream; brief?: boolean }): JSX.Element {
  const { data: source, error, refetch } = useQuery(sourceQuery(stream.id));
  const [dialog, setDialog] = useState<"set" | "remove">();
  const maySet = useMaySetSources();
  const kind = isCamera({ stream, source }) ? "camera" : "broadcast";
  const labels = kind === "camera" ? cameraTexts.connection : text;
  const close = () => {
    setDialog(undefined);
    // Covers the source and the stream's `on_demand`.
    void queries.invalidateQueries({ queryKey: ["stream", stream.id] });
    void queries.invalidateQueries({ queryKey: ["streams"] });
  };
  return (
    <div class="panel" data-testid="source">
      <h2>{labels.title}</h2>
      {source === undefined &&
        (error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting rows={1} />)}
      {source === null && <p class="soft">{text.means}</p>}
      {source && <Status source={source} kind={kind} />}
      {source !== undefined && (maySet || !brief) && (
        <div class="actions">
          {maySet && (
            <button type="button" onClick={() => setDialog("set")}>
              {source ? labels.edit : text.add}
            </button>
          )}
          {source && !brief && (
            <button type="button" onClick={() => setDialog("remove")}>
              {labels.remove}
            </button>
          )}
        </div>
      )}
      {dialog === "set" && <SourceForm stream={stream} saved={source ?? undefined} onClose={close} />}
      {dialog === "remove" && (
        <Confirm
          title={labels.removeAsk}
          verb={labels.remove}
          act={() => call("DELETE /v1/streams/{stream}/source", { path: { stream: stream.id } })}
          onClose={close}
        >
          <p>{labels.removeMeans}</p>
        </Confirm>
      )}
    </div>
  );
}

function Status({ source, kind }: { source: Source; kind: StreamKind }): JSX.Element {
  const {
    server,
    recordings = [],
    private_recordings = [],
    skipped = [],
    state,
    error,
    mode,
    role,
    loop,
    zone,
    edge,
  } = source;
  const deleted = skipped.filter(({ reason }) => reason === "deleted").length;
  const host = refusedHost(error ?? "");
  const facts = [
    text.modes[mode],
    kind !== "camera" && text.roles[role],
    loop && text.loop,
    zone && text.inZone(zone),
    edge && text.assignedTo(edge),
  ];
  return (
    <div>
      <p class="meta">
        <strong>{server ?? text.count(recordings.length)}</strong>
        <State
          is={kind === "camera" && state === "live" ? cameraTexts.online : text.states[state]}
          tone={TONES[state]}
        />
        {private_recordings.length > 0 && <span class="tag warn">{text.privateCount(private_recordings.length)}</span>}
      </p>
      <p class="soft">{facts.filter(Boolean).join(" · ")}</p>
      {error ? (
        <p class="bad-text">{words(error)}</p>
      ) : (
        state === "idle" && (server || recordings.length > 0) && <p>{whyIdle(source)}</p>
      )}
      {host && <AllowNetwork host={host} />}
      {skipped.map(
        ({ recording, title, reason }) =>
          reason !== "deleted" && <p key={recording}>{text.skipped[reason](title ?? recording)}</p>,
      )}
      {deleted > 0 && <p>{text.deletedCount(deleted)}</p>}
    </div>
  );
}

function whyIdle({ start_at, mode }: Source): string {
  if (start_at && Date.parse(start_at) > Date.now()) return text.startsAt(day(start_at));
  return mode === "on_demand" ? text.awaitsViewer : text.finished;
}

/** A stream's settings: an index, the sections, and a "Save" that stays in view. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call, owns } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Source, Stream, UpdateStream } from "../../api/schema";
import { go } from "../../router";
import { cameraTexts } from "../../text/cameras";
import { eventTexts } from "../../text/event";
import { sourceTexts } from "../../text/source";
import { streamPage } from "../../text/stream-page";
import { studio } from "../../text/studio";
import { Confirm } from "../../ui/dialog";
import { useDraft } from "../../ui/draft";
import { rememberFocus } from "../../ui/focus";
import { Refusal } from "../../ui/notice";
import { useSite } from "../../ui/site";
import { useWork } from "../../ui/work";
import { isCamera, type StreamKind, useMaySetSources } from "../cameras/kind";
import { Managers } from "../event/managers";
import { changed } from "./changed";
import { detailsOf } from "./details";
import { fieldsOf, SETTINGS_FORM } from "./fields";
import { ladderOf } from "./ladder";
import { latencyOf } from "./latency";
import { Outputs } from "./outputs";
import { realTimeOf } from "./real-time";
import { GeneralSections, PlaybackSection } from "./sections";
import { slateOf } from "./slate";
import { SourceCard } from "./source";
import { StreamKeys } from "./stream-keys";
import { videoOf } from "./video-mode";
import { viewerCountsOf } from "./viewer-counts";
import "../../styles/settings.css";

interface Props {
  stream: Stream;
  source: Source | undefined;
  /** Where unsaved edits are kept. */
  draftKey: string;
}

/** The title of each section by its id, or `false` if this stream or this user has no such section. */
function useSections({ stream, source }: Props): Record<string, string | false> {
  const { recordings } = useSite();
  const maySetSource = useMaySetSources();
  const camera = isCamera({ stream, source });
  return {
    details: studio.settings.details,
    announcement: !camera && streamPage.schedule,
    recording: Boolean(recordings) && streamPage.recording,
    access: streamPage.access,
    managers: eventTexts.managers.title,
    playback: streamPage.playback,
    source: (maySetSource || Boolean(source)) && (camera ? cameraTexts.connection : sourceTexts).title,
    keys: studio.key.title,
    restreams: studio.outputs.title,
    delete: owns(stream) && studio.settings.delete,
  };
}

function Index({ sections }: { sections: Record<string, string | false> }): JSX.Element {
  // The browser tries to scroll to the URL's fragment before the sections are rendered.
  useEffect(() => {
    document.getElementById(location.hash.slice(1))?.scrollIntoView();
  }, []);
  return (
    <nav class="settings-index" aria-label={streamPage.index}>
      {Object.entries(sections).map(
        ([id, title]) =>
          title && (
            <a key={id} href={`#${id}`}>
              {title}
            </a>
          ),
      )}
    </nav>
  );
}

function changesOf(event: SubmitEvent, stream: Stream): UpdateStream {
  const form = event.currentTarget as HTMLFormElement;
  return {
    ...fieldsOf(event, stream),
    ...ladderOf(form),
    ...videoOf(form),
    ...latencyOf(form),
    ...detailsOf(form, stream),
    ...slateOf(form, stream),
    ...realTimeOf(form, stream),
    ...viewerCountsOf(form, stream),
  };
}

export function Settings(props: Props): JSX.Element {
  const { stream, draftKey } = props;
  const kind = isCamera(props) ? "camera" : "broadcast";
  const sections = useSections(props);
  const { busy, problem, run } = useWork();
  const [outcome, setOutcome] = useState<"saved" | "failed">();
  const [resets, setResets] = useState(0);
  const draft = useDraft(draftKey);
  const discard = (): void => {
    draft.clear();
    rememberFocus()();
    setOutcome(undefined);
    setResets(resets + 1);
  };
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const body = changesOf(event, stream);
    const isSaved = await run(() => call("PATCH /v1/streams/{stream}", { path: { stream: stream.id }, body }));
    setOutcome(isSaved ? "saved" : "failed");
    if (!isSaved) return;
    draft.clear();
    await changed(stream.id);
  };
  return (
    <div class="stream-settings">
      <Index sections={sections} />
      <div class="settings-sections">
        <form id={SETTINGS_FORM} onSubmit={(event) => void submit(event)} ref={draft.form} onInput={draft.onInput}>
          <GeneralSections key={resets} stream={stream} kind={kind} />
        </form>
        <div id="managers">
          <Managers stream={stream} />
        </div>
        <PlaybackSection key={resets} stream={stream} onInput={draft.onInput} />
        {sections.source && (
          <div id="source">
            <SourceCard stream={stream} />
          </div>
        )}
        <div id="keys">
          <StreamKeys stream={stream} />
        </div>
        <div id="restreams">
          <Outputs stream={stream} />
        </div>
        {sections.delete && <Remove stream={stream} kind={kind} />}
        <div class="actions save-bar">
          {outcome === "failed" && <Refusal problem={problem} />}
          <button type="submit" form={SETTINGS_FORM} class="primary" disabled={busy}>
            {busy ? studio.settings.saving : studio.settings.save}
          </button>
          {draft.dirty && (
            <button type="button" onClick={discard}>
              {eventTexts.discard}
            </button>
          )}
          <span role="status" class="soft">
            {draft.dirty ? eventTexts.unsaved : outcome === "saved" && studio.settings.saved}
          </span>
        </div>
      </div>
    </div>
  );
}

function Remove({ stream, kind }: { stream: Stream; kind: StreamKind }): JSX.Element {
  const [asking, setAsking] = useState(false);
  const remove = async () => {
    await call("DELETE /v1/streams/{stream}", { path: { stream: stream.id } });
    void queries.invalidateQueries({ queryKey: ["streams"] });
    go(kind === "camera" ? "/cameras" : "/streams");
  };
  return (
    <div class="panel" id="delete">
      <h2>{studio.settings.delete}</h2>
      <p class="soft">{(kind === "camera" ? cameraTexts : studio.settings).deleteMeans}</p>
      <div class="actions">
        <button type="button" onClick={() => setAsking(true)}>
          {kind === "camera" ? cameraTexts.delete : studio.settings.deleteThis}
        </button>
      </div>
      {asking && (
        <Confirm
          title={studio.settings.deleteAsk(stream.title)}
          verb={studio.settings.delete}
          act={remove}
          onClose={() => setAsking(false)}
        >
          <p>{stream.live || stream.reconnecting ? studio.settings.finalLive : studio.settings.final}</p>
        </Confirm>
      )}
    </div>
  );
}

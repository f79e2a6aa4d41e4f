/** A stream's settings: an index, the sections, and a "Save" that stays in view. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call, owns } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Source, Stream } from "../../api/schema";
import { go } from "../../router";
import { cameraTexts } from "../../text/cameras";
import { eventTexts } from "../../text/event";
import { sourceTexts } from "../../text/source";
import { streamPage } from "../../text/stream-page";
import { studio } from "../../text/studio";
import { Confirm } from "../../ui/dialog";
import { Refusal } from "../../ui/notice";
import { useSite } from "../../ui/site";
import { isCamera, type StreamKind, useMaySetSources } from "../cameras/kind";
import { Managers } from "../event/managers";
import { SETTINGS_FORM } from "./fields";
import { Outputs } from "./outputs";
import { GeneralSections, PlaybackSection } from "./sections";
import { useSettingsForm } from "./settings-form";
import { SourceCard } from "./source";
import { StreamKeys } from "./stream-keys";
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

export function Settings(props: Props): JSX.Element {
  const { stream, draftKey } = props;
  const kind = isCamera(props) ? "camera" : "broadcast";
  const sections = useSections(props);
  const { editing, draft, work, outcome, save, discard } = useSettingsForm(stream, draftKey);
  const { loaded, loads } = editing;
  const { busy, problem } = work;
  return (
    <div class="stream-settings">
      <Index sections={sections} />
      <div class="settings-sections">
        <form id={SETTINGS_FORM} onSubmit={(event) => void save(event)} ref={editing.form} onInput={draft.onInput}>
          <GeneralSections stream={stream} loaded={loaded} loads={loads} kind={kind} />
        </form>
        <div id="managers">
          <Managers stream={stream} />
        </div>
        <PlaybackSection key={loads} stream={loaded} onInput={draft.onInput} />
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

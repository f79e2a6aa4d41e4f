/** The sections of a stream's settings that "Save" applies to. */
import { Fragment, type JSX } from "preact";
import type { Stream } from "../../api/schema";
import { cameraTexts } from "../../text/cameras";
import { streamPage as text } from "../../text/stream-page";
import { studio } from "../../text/studio";
import { Cover } from "../../ui/picture";
import { useSite } from "../../ui/site";
import { PictureField } from "../../ui/upload";
import type { StreamKind } from "../cameras/kind";
import { AccessFields } from "./access";
import { changed } from "./changed";
import { AnnouncementFields, DescriptionField, ReviewField, SitesField } from "./details";
import { RecordField, StartField, TitleField } from "./fields";
import { LadderField } from "./ladder";
import { LatencyField } from "./latency";
import { RealTimeField } from "./real-time";
import { SlateField } from "./slate";
import { VideoField } from "./video-mode";
import { ViewerCountField } from "./viewer-counts";

const COVER = { width: 960, height: 540 };

interface Props {
  /** The present values, for the cover, which changes at once. */
  stream: Stream;
  /** What the fields start from, and their `key`. */
  loaded: Stream;
  loads: number;
  kind: StreamKind;
}

export function GeneralSections({ stream, loaded, loads, kind }: Props): JSX.Element {
  const { recordings } = useSite();
  const isCamera = kind === "camera";
  return (
    <>
      <div class="panel" id="details">
        <h2>{studio.settings.details}</h2>
        <Fragment key={loads}>
          <TitleField title={loaded.title} />
          <DescriptionField {...loaded} />
        </Fragment>
        <PictureField
          label={studio.settings.cover}
          path={`streams/${stream.id}`}
          shape={COVER}
          has={Boolean(stream.picture)}
          onChanged={() => changed(stream.id)}
        >
          <Cover {...stream} />
        </PictureField>
      </div>
      <details class="panel" id="announcement" open={!isCamera}>
        <summary>{isCamera ? cameraTexts.forEvent : text.schedule}</summary>
        <div class="stack" key={loads}>
          {isCamera && <p class="soft">{cameraTexts.forEventMeans}</p>}
          <StartField {...loaded} />
          <ViewerCountField name="expected_viewers" stream={loaded} />
          <AnnouncementFields {...loaded} />
        </div>
      </details>
      {recordings && (
        <div class="panel" id="recording">
          <h2>{text.recording}</h2>
          <Fragment key={loads}>
            <RecordField record={loaded.record} text={isCamera ? cameraTexts : studio.recordings} />
            {(!isCamera || loaded.review_recordings) && <ReviewField saved={Boolean(loaded.review_recordings)} />}
          </Fragment>
        </div>
      )}
      <div class="panel" id="access">
        <h2>{text.access}</h2>
        <Fragment key={loads}>
          <AccessFields {...loaded} />
          <SitesField {...loaded} />
          <ViewerCountField name="max_viewers" stream={loaded} />
        </Fragment>
      </div>
    </>
  );
}

export function PlaybackSection({ stream, onInput }: { stream: Stream; onInput: (event: Event) => void }): JSX.Element {
  return (
    <div class="panel" id="playback" onInput={onInput}>
      <h2>{text.playback}</h2>
      <SlateField {...stream} />
      <RealTimeField {...stream} />
      <LatencyField {...stream} />
      <VideoField {...stream} />
      <LadderField {...stream} />
    </div>
  );
}

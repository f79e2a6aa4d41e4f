/** A stream's summary, planned length, description and allowed sites, and whether its recordings are reviewed. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Stream, UpdateStream } from "../../api/schema";
import { eventTexts } from "../../text/event";
import { studio } from "../../text/studio";
import { Note } from "../../ui/notice";

type Details = Pick<Stream, "description" | "allowed_sites" | "summary" | "duration_minutes" | "review_recordings">;

export function AnnouncementFields({ summary, duration_minutes }: Details): JSX.Element {
  return (
    <>
      <label>
        {eventTexts.duration} <span class="hint">{eventTexts.durationMeans}</span>
        <input name="duration" type="number" min={1} defaultValue={duration_minutes ?? ""} />
      </label>
      <label>
        {eventTexts.summary} <span class="hint">{eventTexts.summaryMeans}</span>
        <textarea name="summary" rows={4} maxLength={2000} defaultValue={summary ?? ""} />
      </label>
    </>
  );
}

export function DescriptionField({ description }: Details): JSX.Element {
  const text = studio.settings;
  return (
    <label>
      {text.description} <span class="hint">{text.descriptionMeans}</span>
      <textarea name="description" rows={3} maxLength={1000} defaultValue={description ?? ""} />
    </label>
  );
}

export function SitesField({ allowed_sites }: Details): JSX.Element {
  const text = studio.settings;
  return (
    <label>
      {text.sites} <span class="hint">{text.sitesMeans}</span>
      <input name="sites" defaultValue={allowed_sites?.join(" ")} />
    </label>
  );
}

export function ReviewField({ saved }: { saved: boolean }): JSX.Element {
  const [edited, setEdited] = useState<boolean>();
  return (
    <>
      <label class="choice">
        <input
          type="checkbox"
          name="review"
          defaultChecked={saved}
          onChange={({ currentTarget }) => setEdited(currentTarget.checked)}
        />
        <span>
          <strong>{eventTexts.review}</strong>
          <span class="soft">{eventTexts.reviewMeans}</span>
        </span>
      </label>
      {saved && edited === false && <Note tone="warn">{eventTexts.reviewOff}</Note>}
    </>
  );
}

export function detailsOf(data: FormData): UpdateStream {
  return {
    description: String(data.get("description")).trim(),
    allowed_sites: String(data.get("sites"))
      .split(/[\s,]+/)
      .filter(Boolean),
    summary: String(data.get("summary")).trim(),
    duration_minutes: Number(data.get("duration")) || null,
    review_recordings: data.has("review"),
  };
}

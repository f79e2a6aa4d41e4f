/** The fields for creating and editing a stream: title, visibility, recording and start time. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Stream } from "../../api/schema";
import { studio } from "../../text/studio";
import { useSite } from "../../ui/site";
import { local } from "../../ui/time";
import { AccessFields, accessOf } from "./access";

/** The ID of the settings form. The playback fields are outside the `<form>`, so their `form` attribute names it. */
export const SETTINGS_FORM = "stream-settings";

/** The fields of a new stream. */
export function StreamFields({ placeholder }: { placeholder: string }): JSX.Element {
  const { recordings } = useSite();
  return (
    <>
      <TitleField placeholder={placeholder} />
      <AccessFields visibility="private" />
      {recordings && <RecordField text={studio.recordings} />}
      <StartField />
    </>
  );
}

export function TitleField({ title, placeholder }: { title?: string; placeholder?: string }): JSX.Element {
  return (
    <label>
      {studio.streams.title}
      <input
        name="title"
        required
        maxLength={120}
        pattern=".*\S.*"
        title={studio.streams.enterTitle}
        placeholder={placeholder}
        defaultValue={title}
      />
    </label>
  );
}

export function RecordField({
  record,
  text,
}: {
  record?: boolean | undefined;
  text: { record: string; recordMeans: string };
}): JSX.Element {
  return (
    <label class="choice">
      <input type="checkbox" name="record" defaultChecked={record} />
      <span>
        <strong>{text.record}</strong>
        <span class="soft">{text.recordMeans}</span>
      </span>
    </label>
  );
}

export function StartField({ starts_at }: Pick<Stream, "starts_at">): JSX.Element {
  const stored = starts_at ? local(Date.parse(starts_at)) : "";
  const [value, setValue] = useState(stored);
  // Only a new start must be in the future. The stored one may pass, and must not block saving other fields.
  const min = value === stored ? undefined : local(Date.now() + 60_000);
  return (
    <label>
      {studio.settings.start} <span class="hint">{studio.settings.startMeans}</span>
      <input
        name="start"
        type="datetime-local"
        min={min}
        defaultValue={stored}
        onInput={({ currentTarget }) => setValue(currentTarget.value)}
      />
    </label>
  );
}

export function fieldsOf(data: FormData, saved: Partial<Stream> = {}) {
  const text = (name: string) => String(data.get(name) ?? "").trim();
  return {
    title: text("title"),
    ...accessOf(data, saved),
    record: data.has("record"),
    starts_at: text("start") === "" ? null : new Date(text("start")).toISOString(),
  };
}

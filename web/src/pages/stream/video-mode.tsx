/** Whether video that is not H.264 is kept or converted. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Stream, UpdateStream, VideoMode } from "../../api/schema";
import { tracks as text } from "../../text/tracks";
import { useSite } from "../../ui/site";
import { SETTINGS_FORM } from "./fields";

export function VideoField({ video }: Pick<Stream, "video">): JSX.Element | null {
  const { default_video } = useSite();
  const [chosen, setChosen] = useState<string>(video ?? "");
  // The site's defaults have not loaded yet, or the database was unavailable.
  if (!default_video) return null;
  return (
    <>
      <label>
        {text.video}
        <select
          form={SETTINGS_FORM}
          name="video"
          value={chosen}
          onInput={({ currentTarget }) => setChosen(currentTarget.value)}
        >
          <option value="">{text.byDefault(text.modes[default_video])}</option>
          <option value="original">{text.modes.original}</option>
          <option value="h264">{text.modes.h264}</option>
        </select>
      </label>
      <p class="hint">{text.videoMeans}</p>
    </>
  );
}

export function videoOf(form: HTMLFormElement): Pick<UpdateStream, "video"> {
  const video = new FormData(form).get("video") as VideoMode | "" | null;
  return video === null ? {} : { video: video || null };
}

/** A stream's description and allowed sites. */
import type { JSX } from "preact";
import type { Stream, UpdateStream } from "../../api/schema";
import { studio } from "../../text/studio";

type Details = Pick<Stream, "description" | "allowed_sites">;

export function DetailFields({ description, allowed_sites }: Details): JSX.Element {
  const text = studio.settings;
  return (
    <>
      <label>
        {text.description} <span class="hint">{text.descriptionMeans}</span>
        <textarea name="description" rows={3} maxLength={1000} defaultValue={description ?? ""} />
      </label>
      <label>
        {text.sites} <span class="hint">{text.sitesMeans}</span>
        <input name="sites" defaultValue={allowed_sites?.join(" ")} />
      </label>
    </>
  );
}

/** Only the fields that changed, because an older control-api refuses them. */
export function detailsOf(form: HTMLFormElement, saved: Details): UpdateStream {
  const data = new FormData(form);
  const description = String(data.get("description")).trim();
  const sites = String(data.get("sites"))
    .split(/[\s,]+/)
    .filter(Boolean);
  return {
    ...(description === (saved.description ?? "") ? {} : { description }),
    ...(sites.join() === (saved.allowed_sites ?? []).join() ? {} : { allowed_sites: sites }),
  };
}

/** The renditions that a stream is transcoded to. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Rendition, Stream, UpdateStream } from "../../api/schema";
import { studio } from "../../text/studio";
import { useSite } from "../../ui/site";
import { SETTINGS_FORM } from "./fields";

const PRESETS: readonly Rendition[] = ["1080p", "720p", "480p", "360p", "240p", "144p"];

export function LadderField({ ladder }: Pick<Stream, "ladder">): JSX.Element | null {
  const text = studio.settings.ladder;
  const { default_ladder } = useSite();
  const [own, setOwn] = useState(ladder);
  // The site's defaults have not loaded yet.
  if (!default_ladder) return null;
  const chosen = own ?? default_ladder;
  const toggle = (name: Rendition) =>
    setOwn(chosen.includes(name) ? chosen.filter((other) => other !== name) : [...chosen, name]);
  return (
    <fieldset>
      <legend>{text.title}</legend>
      <p class="soft">{text.means}</p>
      <label class="check">
        <input
          type="checkbox"
          form={SETTINGS_FORM}
          name="default_ladder"
          checked={!own}
          onInput={() => setOwn(own ? null : chosen)}
        />
        {text.useDefault(default_ladder.join(", ") || text.none)}
      </label>
      <div class="checks">
        {PRESETS.map((name) => (
          <label key={name} class="check">
            <input
              type="checkbox"
              form={SETTINGS_FORM}
              name="rendition"
              value={name}
              checked={chosen.includes(name)}
              onInput={() => toggle(name)}
            />
            {name}
          </label>
        ))}
      </div>
    </fieldset>
  );
}

export function ladderOf(form: HTMLFormElement): Pick<UpdateStream, "ladder"> {
  if (!form.elements.namedItem("default_ladder")) return {};
  const data = new FormData(form);
  return { ladder: data.has("default_ladder") ? null : (data.getAll("rendition") as Rendition[]) };
}

/** The setting for a stream's HLS latency. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Latency, Stream, UpdateStream } from "../../api/schema";
import { studio } from "../../text/studio";
import { useSite } from "../../ui/site";
import { SETTINGS_FORM } from "./fields";

const CHOICES: readonly Latency[] = ["low", "mobile", "standard"];

export function LatencyField({ latency }: Pick<Stream, "latency">): JSX.Element | null {
  const text = studio.settings.latency;
  const { default_latency } = useSite();
  const [chosen, setChosen] = useState<string>(latency ?? "");
  // The site's defaults have not loaded yet.
  if (!default_latency) return null;
  return (
    <label>
      {text.title}
      <select
        form={SETTINGS_FORM}
        name="latency"
        value={chosen}
        onChange={(event) => setChosen(event.currentTarget.value)}
      >
        <option value="">{text.useDefault(text[default_latency])}</option>
        {CHOICES.map((name) => (
          <option key={name} value={name}>
            {text[name]}
          </option>
        ))}
      </select>
    </label>
  );
}

export function latencyOf(form: HTMLFormElement): Pick<UpdateStream, "latency"> {
  const chosen = new FormData(form).get("latency");
  return chosen === null ? {} : { latency: CHOICES.find((name) => name === chosen) ?? null };
}

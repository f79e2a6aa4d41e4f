/** The choice among a stream's audio tracks. */
import type { JSX } from "preact";
import type { AudioChoice } from "../api/schema";
import { bar } from "../text/bar";
import { languageName } from "./language-name";
import type { Playing } from "./use-player";

export function AudioMenu({ tracks, index, choose }: Playing["audio"]): JSX.Element | null {
  if (tracks.length < 2) return null;
  // A language is preferred as the value, because its index may differ in another recording.
  const options = tracks.map(({ index, language }: AudioChoice) => {
    const numbered = bar.track(index + 1);
    if (!language) return { index, value: `${index}`, name: numbered };
    const isUnique = tracks.filter((other) => other.language?.startsWith(language)).length === 1;
    const name = languageName(language);
    return isUnique ? { index, value: language, name } : { index, value: `${index}`, name: `${name} (${numbered})` };
  });
  return (
    <label class="setting">
      {bar.audio}
      <select
        name="audio"
        value={options.find((option) => option.index === index)?.value}
        onInput={({ currentTarget }) => choose(currentTarget.value)}
      >
        {options.map(({ value, name }) => (
          <option key={value} value={value}>
            {name}
          </option>
        ))}
      </select>
    </label>
  );
}

import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { clockTime } from "../../play/clock";
import { timeline as text } from "../../text/timeline";
import { fieldValue, timesOf } from "./local-time";

interface Props {
  label: string;
  /** Unix seconds; `undefined` while the input is not a time. */
  time: number | undefined;
  onChange: (time: number | undefined) => void;
}

/** A date and time in the viewer's zone. Where clocks go back, it asks which of the two is meant. */
export function TimeField({ label, time, onChange }: Props): JSX.Element {
  const [value, setValue] = useState("");
  const times = timesOf(value);
  useLayoutEffect(() => {
    if (time !== undefined && !times.includes(time)) setValue(fieldValue(time));
  }, [time]);
  const edit = (next: string): void => {
    setValue(next);
    onChange(timesOf(next)[0]);
  };
  return (
    <>
      <label>
        {label}
        <input
          type="datetime-local"
          step={1}
          max="9999-12-31T00:00"
          value={value}
          onInput={({ currentTarget }) => edit(currentTarget.value)}
        />
      </label>
      {times.length > 1 && (
        <label>
          {text.repeated}
          <select value={String(time)} onInput={({ currentTarget }) => onChange(Number(currentTarget.value))}>
            {times.map((each) => (
              <option key={each} value={each}>
                {clockTime(each)}
              </option>
            ))}
          </select>
        </label>
      )}
      {value && times.length === 0 && (
        <p role="alert" class="bad-text">
          {text.skipped}
        </p>
      )}
    </>
  );
}

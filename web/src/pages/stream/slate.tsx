/** Whether viewers get the stream's cover while its encoder is disconnected. */
import type { JSX } from "preact";
import type { Stream } from "../../api/schema";
import { sourceTexts } from "../../text/source";
import { SETTINGS_FORM } from "./fields";

export function SlateField({ slate }: Pick<Stream, "slate">): JSX.Element {
  return (
    <label class="choice">
      <input type="checkbox" form={SETTINGS_FORM} name="slate" defaultChecked={slate} />
      <span>
        <strong>{sourceTexts.slate}</strong>
        <span class="soft">{sourceTexts.slateMeans}</span>
      </span>
    </label>
  );
}

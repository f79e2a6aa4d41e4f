/** Whether even a small audience gets WebRTC when that needs a transcoder. */
import type { JSX } from "preact";
import type { Stream } from "../../api/schema";
import { studio } from "../../text/studio";
import { SETTINGS_FORM } from "./fields";

export function RealTimeField({ real_time }: Pick<Stream, "real_time">): JSX.Element {
  return (
    <label class="choice">
      <input type="checkbox" form={SETTINGS_FORM} name="real_time" defaultChecked={real_time} />
      <span>
        <strong>{studio.settings.realTime}</strong>
        <span class="soft">{studio.settings.realTimeMeans}</span>
      </span>
    </label>
  );
}

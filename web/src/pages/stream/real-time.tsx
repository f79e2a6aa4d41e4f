/** Whether even a small audience gets WebRTC when that needs a transcoder. */
import type { JSX } from "preact";
import type { Stream, UpdateStream } from "../../api/schema";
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

/** Only if it changed, because an older control-api refuses the field. */
export function realTimeOf(form: HTMLFormElement, saved: Pick<Stream, "real_time">): Pick<UpdateStream, "real_time"> {
  const real_time = new FormData(form).has("real_time");
  return real_time === Boolean(saved.real_time) ? {} : { real_time };
}

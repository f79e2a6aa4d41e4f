/** "Go live" while the stream is live from an encoder or another window. */
import type { JSX } from "preact";
import type { Stream } from "../../api/schema";
import { studio } from "../../text/studio";
import { Note } from "../../ui/notice";
import { protocolName } from "../../ui/words";
import { ControlRoom } from "../stream/control-room";

const TONES = { offline: "info", pending: "info", good: "good", warning: "warn", error: "bad" } as const;

interface Props {
  stream: Stream;
  /** The streamer chose to go live from this window anyway. */
  onHere: () => void;
}

export function Elsewhere({ stream, onHere }: Props): JSX.Element {
  const { live } = stream;
  const from = live?.protocol === "webrtc" ? studio.live.fromBrowser : studio.live.fromEncoder;
  return (
    <div class="stack">
      <Note tone={TONES[live?.health ?? "pending"]}>
        <p>{live ? from(protocolName(live.protocol)) : studio.live.continueHere}</p>
        <button type="button" class="small" onClick={onHere}>
          {studio.live.hereInstead}
        </button>
      </Note>
      <ControlRoom stream={stream} />
    </div>
  );
}

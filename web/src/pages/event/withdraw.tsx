import type { JSX } from "preact";
import { call } from "../../api/keystone";
import type { Recording, Stream } from "../../api/schema";
import { eventTexts } from "../../text/event";
import { Confirm } from "../../ui/dialog";
import { changed } from "../stream/changed";

interface Props {
  stream: Stream;
  recording: Recording;
  onClose: () => void;
}

/** Withdraws a replay. One that the watch page no longer offers becomes a draft only if recordings are reviewed. */
export function Withdraw({ stream, recording, onClose }: Props): JSX.Element {
  const text = eventTexts.replay;
  const isOffered = stream.replay === (recording.part_of ?? recording.id);
  const withdraw = async (): Promise<void> => {
    const path = { stream: stream.id };
    if (isOffered) await call("DELETE /v1/streams/{stream}/replay", { path });
    else
      await call("PATCH /v1/streams/{stream}/recordings/{recording}", {
        path: { ...path, recording: recording.id },
        body: { private: true },
      });
    await changed(stream.id);
  };
  return (
    <Confirm title={text.withdrawAsk} verb={text.withdraw} act={withdraw} onClose={onClose}>
      <p>{isOffered || stream.review_recordings ? text.withdrawMeans : text.withdrawToPrivate}</p>
      <p class="soft">{text.withdrawAlso}</p>
    </Confirm>
  );
}

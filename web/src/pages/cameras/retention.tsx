/** Sets the retention of several cameras. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Problem } from "../../../rtc/src/problem";
import type { PutRetention, Stream } from "../../api/schema";
import { retention as text } from "../../text/retention";
import { studio } from "../../text/studio";
import { Dialog, FormEnd } from "../../ui/dialog";
import { Note, words } from "../../ui/notice";
import { useWork } from "../../ui/work";
import { LimitFields, limitsOf, setRetention } from "../stream/retention";

type Named = Pick<Stream, "id" | "title">;

/** One request at a time. It stops at the first failure, says how far it came, and is safe to repeat. */
async function setRetentionOfAll(cameras: Named[], limits: PutRetention): Promise<void> {
  for (const [done, { id, title }] of cameras.entries()) {
    try {
      await setRetention(id, limits);
    } catch (problem) {
      throw new Problem(0, "retention-incomplete", `${text.stoppedAt(title, done, cameras.length)} ${words(problem)}`);
    }
  }
}

export function ChangeRetention(props: { cameras: Named[]; onClose: () => void }): JSX.Element {
  const { onClose } = props;
  // The list behind the dialog keeps changing.
  const [cameras] = useState(props.cameras);
  const work = useWork();
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const limits = limitsOf(new FormData(event.currentTarget as HTMLFormElement));
    if (await work.run(() => setRetentionOfAll(cameras, limits))) onClose();
  };
  return (
    <Dialog title={text.change} onClose={onClose}>
      <form onSubmit={(event) => void submit(event)}>
        <p>{text.replaces(cameras.length)}</p>
        <LimitFields />
        <Note tone="warn">{text.expires}</Note>
        <FormEnd work={work} verb={studio.settings.save} onClose={onClose} />
      </form>
    </Dialog>
  );
}

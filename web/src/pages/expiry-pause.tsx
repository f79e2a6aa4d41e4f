/** Explains why the expiry of recordings is paused, and lets an administrator resume it. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, isAdmin } from "../api/keystone";
import { queries } from "../api/queries";
import type { ExpiryPause } from "../api/schema";
import { expiryTexts as text } from "../text/expiry";
import { Confirm } from "../ui/dialog";
import { Note } from "../ui/notice";

async function resume(): Promise<void> {
  await call("POST /v1/recordings/expiry:resume");
  await queries.invalidateQueries({ queryKey: ["recordings"] });
}

export function ExpiryPaused({ pause: { reason } }: { pause: ExpiryPause }): JSX.Element {
  const [asking, setAsking] = useState(false);
  // The server refuses to resume while the clocks disagree.
  const canResume = reason !== "clock";
  return (
    <>
      <Note tone="warn">
        <p>{text.paused}</p>
        <p>
          {text.reasons[reason]} {canResume && !isAdmin() && text.askAdmin}
        </p>
        {canResume && isAdmin() && (
          <button type="button" class="small" onClick={() => setAsking(true)}>
            {text.resume}
          </button>
        )}
      </Note>
      {asking && (
        <Confirm title={text.resumeAsk} verb={text.resume} act={resume} onClose={() => setAsking(false)}>
          <p>{text.resumeMeans}</p>
        </Confirm>
      )}
    </>
  );
}

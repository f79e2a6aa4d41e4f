/** The summary of a broadcast that somebody ended on purpose. */
import type { JSX } from "preact";
import type { Broadcast } from "../../api/schema";
import { number } from "../../text/language";
import { streamPage as text } from "../../text/stream-page";
import { studio } from "../../text/studio";
import { Figure } from "../../ui/parts";
import { between, day, span } from "../../ui/time";

export const endedOnPurpose = ({ reason }: Broadcast): boolean => reason === "client_left" || reason === "kicked";

export function Ended({ broadcast }: { broadcast: Broadcast }): JSX.Element {
  const { stream, started_at, ended_at, peak_viewers } = broadcast;
  return (
    <div class="panel">
      <div class="head-row">
        <div>
          <h2>{text.ended}</h2>
          <p class="soft">
            {studio.history.last}: {day(started_at)}
          </p>
        </div>
        <a class="button" href={`/streams/${stream}/history`}>
          {text.statistics}
        </a>
      </div>
      <dl class="figures">
        <Figure label={text.lasted} value={span(between(started_at, ended_at))} />
        <Figure label={text.peak} value={number(peak_viewers)} />
      </dl>
    </div>
  );
}

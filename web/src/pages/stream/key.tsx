/** A newly created stream key. Only this window can show it. */
import type { JSX } from "preact";
import type { Stream } from "../../api/schema";
import { studio } from "../../text/studio";
import { Copy } from "../../ui/copy";
import { Icon } from "../../ui/icons";
import { useKey } from "./keys";

export function NewKey({ stream }: { stream: Stream }): JSX.Element | null {
  const key = useKey(stream.id);
  if (key === undefined) return null;
  return (
    <div class="panel key" data-testid="new-key">
      <h2>
        <Icon name="key" /> {studio.streamKey}
      </h2>
      <p>
        {studio.key.copyNow} {studio.key.anyone}
      </p>
      <Copy label={studio.streamKey} value={key} mask={[key]} secret />
      <p>
        <a href={`/streams/${stream.id}/encoder`}>{studio.key.programs}</a>
      </p>
    </div>
  );
}

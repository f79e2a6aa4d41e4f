/** The buttons that choose a layout and end a screen share. */
import type { JSX } from "preact";
import { studio } from "../../text/studio";
import { canShareScreen } from "./devices";
import { LAYOUTS, sceneFor } from "./layout";
import type { Publisher, Shown } from "./publisher";

/** Not radio buttons, whose arrow keys would put each layout on air in passing. */
export function Layouts({ publisher, shown }: { publisher: Publisher; shown: Shown }): JSX.Element | null {
  const { media, settings, switching } = shown;
  if (!media || !canShareScreen()) return null;
  const current = settings.cameraOn || settings.screenOn ? settings.layout : undefined;
  return (
    <fieldset class="layouts">
      <legend class="sr">{studio.live.layout}</legend>
      {LAYOUTS.map((layout) => (
        <button
          key={layout}
          type="button"
          class="small"
          aria-pressed={layout === current}
          aria-disabled={switching}
          onClick={switching ? undefined : () => void publisher.open(sceneFor(layout, settings))}
        >
          {studio.live.layouts[layout]}
        </button>
      ))}
      {settings.screenOn && (
        <button type="button" class="small" onClick={() => publisher.stopSharing()}>
          {studio.live.stopSharing}
        </button>
      )}
    </fieldset>
  );
}

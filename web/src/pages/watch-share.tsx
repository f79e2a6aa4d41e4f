/** The watch page's share dialog, loaded when it is opened. */
import type { JSX } from "preact";
import type { Stream } from "../api/schema";
import { behind } from "../play/given";
import { common } from "../text/common";
import { watchShareTexts } from "../text/watch-share";
import { Copy } from "../ui/copy";
import { Dialog } from "../ui/dialog";
import { lazy } from "../ui/lazy";

const ShareLinks = lazy(() => import("./stream/share").then((module) => module.WatchLink));

interface Props {
  id: string;
  link: string;
  /** Set if viewers need a share link instead of `link`. */
  privateStream: Stream | undefined;
  onClose: () => void;
}

export function Share({ id, link, privateStream, onClose }: Props): JSX.Element {
  const frame = `<iframe src="${location.origin}/embed/${id}${behind()}" width="640" height="360" allow="autoplay; fullscreen; picture-in-picture" style="border:0" title="${common.watch.frame}"></iframe>`;
  return (
    <Dialog title={common.share} onClose={onClose}>
      <div class="stack">
        {privateStream ? (
          <ShareLinks stream={privateStream} />
        ) : (
          <>
            <Copy label={watchShareTexts.link} value={link} />
            <Copy label={watchShareTexts.embedCode} value={frame} block />
          </>
        )}
      </div>
      <div class="actions end">
        <button type="button" class="primary" onClick={onClose}>
          {common.watch.done}
        </button>
      </div>
    </Dialog>
  );
}

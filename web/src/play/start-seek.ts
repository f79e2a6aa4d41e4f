/**
 * Delays the seek to the start position while the browser decodes its first frame. hls.js seeks as soon as the first segment is buffered.
 * If that segment begins at time 0, the browser is already decoding it, and a seek at that moment can deadlock a page in WebKitGTK.
 * Setting the position before the metadata has loaded is no alternative: it fails there with a media error, or deadlocks too.
 */
import type Hls from "hls.js/light";
import type { HlsConfig } from "hls.js/light";

/** The longest gap before the first frame that WebKit plays across. After a longer one, only a seek produces a frame. */
const START_GAP_MAX_S = 2002 / 24_000;

function isDecodingFirstFrame(media: HTMLMediaElement): boolean {
  const { buffered, readyState } = media;
  return readyState < media.HAVE_CURRENT_DATA && buffered.length > 0 && buffered.start(0) <= START_GAP_MAX_S;
}

/** Returns the base class of the stream controllers in `long-gop.ts`. */
export function startSeekController({ DefaultConfig }: typeof Hls): HlsConfig["streamController"] {
  return class extends DefaultConfig.streamController {
    protected override seekToStartPos(): void {
      const { media } = this;
      const seek = (): void => super.seekToStartPos();
      if (media && isDecodingFirstFrame(media)) media.addEventListener("loadeddata", seek, { once: true });
      else seek();
    }
  };
}

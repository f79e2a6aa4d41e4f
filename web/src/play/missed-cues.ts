/** Finds the cues that were sent between two live sessions. Unlike WebRTC, HLS carries each cue only once. Times are in seconds. */
import type { LevelDetails } from "hls.js/light";
import { CUE_OWNER, type Cue, parseRecord } from "../../rtc/src/cue";
import { holdBack } from "./hls-tuning";

const LOOKBACK_MAX_S = 10;
/** The previous session may have been this much further behind than the playlist asks. */
const LATENCY_MARGIN_S = 1;
const REQUEST_TIMEOUT_MS = 3_000;
const BOX_HEADER_BYTES = 8;
const EMSG = 0x656d7367;

function* cuesOf(segment: ArrayBuffer): Generator<Cue> {
  const view = new DataView(segment);
  let size = 0;
  for (let offset = 0; offset + BOX_HEADER_BYTES <= segment.byteLength; offset += size) {
    size = Math.max(BOX_HEADER_BYTES, view.getUint32(offset));
    if (view.getUint32(offset + 4) !== EMSG) continue;
    const box = new Uint8Array(segment).subarray(offset, offset + size);
    const owner = new TextDecoder("latin1").decode(box).indexOf(`${CUE_OWNER}\0`);
    const cue = owner >= 0 && parseRecord(box.subarray(owner + CUE_OWNER.length + 1)).cue;
    if (cue) yield cue;
  }
}

/** Reads the segments that start before `start` and cover an interruption of `duration`. Each cue gets the time of its segment. */
export async function missedCues(
  playlist: LevelDetails,
  start: number,
  duration: number,
): Promise<{ cue: Cue; time: number }[]> {
  const from = playlist.edge - holdBack(playlist) - LATENCY_MARGIN_S - Math.min(duration, LOOKBACK_MAX_S);
  const segments = playlist.fragments.filter(
    (each) => each.initSegment && !each.gap && each.end > from && each.start < start,
  );
  const found = segments.map(({ url, start: time }) =>
    fetch(url, { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) })
      .then(async (response) => Array.from(cuesOf(await response.arrayBuffer()), (cue) => ({ cue, time })))
      // Playback continues without them.
      .catch(() => []),
  );
  return (await Promise.all(found)).flat();
}

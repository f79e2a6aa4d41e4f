/** Finds and removes the H.264 video in an MPEG-TS segment (ISO/IEC 13818-1). */

const TS_PACKET_BYTES = 188;
const TS_SYNC_BYTE = 0x47;
const PTS_RATE = 90_000;
const NAL_IDR = 5;
const NAL_SPS = 7;
const NULL_PID = 0x1fff;

/** Yields the offsets of each video packet and of its payload, with the PTS of its PES packet. */
function* videoPackets(view: DataView): Generator<{ start: number; payload: number; end: number; pts: number }> {
  let video: { pid: number; pts: number } | undefined;
  for (let end = TS_PACKET_BYTES; end <= view.byteLength; end += TS_PACKET_BYTES) {
    const start = end - TS_PACKET_BYTES;
    const header = view.getUint32(start);
    if (header >>> 24 !== TS_SYNC_BYTE) return;
    const startsPes = header & 0x400000;
    const pid = (header >> 8) & 0x1fff;
    const hasAdaptation = header & 0x20;
    let payload = start + (hasAdaptation ? 5 + view.getUint8(start + 4) : 4);
    // A PES header with a video stream ID, 0xE0 to 0xEF.
    if (startsPes && payload + 14 <= end && view.getUint32(payload) >>> 4 === 0x1e) {
      video = { pid, pts: readPts(view, payload + 9) };
      payload += 9 + view.getUint8(payload + 8);
    }
    if (pid === video?.pid) yield { start, payload, end, pts: video.pts };
  }
}

/** Seconds from the start of a segment to its first keyframe: 0 without video, `undefined` for video without a keyframe. */
export function keyframeOffset(segment: Uint8Array): number | undefined {
  const view = new DataView(segment.buffer, segment.byteOffset, segment.byteLength);
  let firstPts: number | undefined;
  /** The last four payload bytes, because a start code can span packets. */
  let recent = -1;
  for (const { payload, end, pts } of videoPackets(view)) {
    firstPts ??= pts;
    for (let at = payload; at < end; at++) {
      recent = (recent << 8) | view.getUint8(at);
      if (recent >>> 8 === 1 && [NAL_IDR, NAL_SPS].includes(recent & 0x1f)) return secondsBetween(firstPts, pts);
    }
  }
  return firstPts === undefined ? 0 : undefined;
}

/** Turns the video packets into null packets, in place. */
export function dropVideo(segment: ArrayBuffer): void {
  const view = new DataView(segment);
  for (const { start } of videoPackets(view)) view.setUint16(start + 1, NULL_PID);
}

/** A signed 32-bit difference is also right across the 33-bit wrap. */
const secondsBetween = (from: number, to: number): number => Math.max(0, (to - from) | 0) / PTS_RATE;

const readPts = (view: DataView, at: number): number =>
  ((view.getUint8(at) >> 1) & 7) * 2 ** 30 + (view.getUint16(at + 1) >> 1) * 2 ** 15 + (view.getUint16(at + 3) >> 1);

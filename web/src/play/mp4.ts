/** Reads the first sample flags of a fragmented MP4 segment (ISO/IEC 14496-12, 8.8.8). */

const BOX_HEADER_BYTES = 8;
const NON_SYNC = 0x1_0000;
const DATA_OFFSET = 0x1;
const DURATION = 0x100;
const SIZE = 0x200;
const FLAGS = 0x400;

/** False if a track of the first fragment starts with a dependent sample. The edge writes flags for every video sample. `head` may be truncated. */
export function startsWithKeyframe(head: ArrayBuffer): boolean {
  const view = new DataView(head);
  for (let at = 0; at + 2 * BOX_HEADER_BYTES <= head.byteLength; ) {
    const type = String.fromCharCode(...new Uint8Array(head, at + 4, 4));
    if (type === "mdat") break;
    const present = view.getUint32(at + BOX_HEADER_BYTES);
    if (type === "trun" && present & FLAGS) {
      const flags = at + 16 + 4 * [DATA_OFFSET, DURATION, SIZE].filter((field) => present & field).length;
      if (flags + 4 <= head.byteLength && view.getUint32(flags) & NON_SYNC) return false;
    }
    at += type === "moof" || type === "traf" ? BOX_HEADER_BYTES : Math.max(BOX_HEADER_BYTES, view.getUint32(at));
  }
  return true;
}

/** Parses cues, and the H.264 SEI that carries them. The layout is in docs/captions.md. */

/** A caption or timed metadata. Its content comes from the publisher, so treat it as text, never as HTML. */
export interface Cue {
  /** As returned by the request that posted it. */
  id: string;
  kind: "caption" | "metadata" | "id3" | "scte35";
  /** Text; base64 for `id3` and `scte35`. */
  data: string;
  language: string | null;
  /** 0 if it has no duration. */
  duration_ms: number;
}

export interface DueCue {
  cue: Cue;
  /** How long ago it was due. */
  ageMs: number;
}

export interface Sei {
  cues: DueCue[];
  /** The `cc_data` of ATSC A/53. */
  closedCaptions: Uint8Array[];
}

/** The UUID of the SEI message, and the owner of the ID3 frame. */
export const CUE_OWNER = "keystone.cues.v1";
const KINDS = ["caption", "metadata", "id3", "scte35"] as const;
const LANGUAGE_OFFSET = 14;
const A53_PREFIX = "\xb5\x00\x31GA94\x03";
const REGISTERED_USER_DATA = 4;
const UNREGISTERED_USER_DATA = 5;

const utf8 = (bytes: Uint8Array): string => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
const integer = (bytes: Uint8Array, offset: number, length: number): number =>
  bytes.subarray(offset, offset + length).reduce((value, byte) => value * 256 + byte, 0);

/** The bytes after `prefix`, if they start with it. */
export const after = (bytes: Uint8Array, prefix: string): Uint8Array | undefined =>
  String.fromCharCode(...bytes.subarray(0, prefix.length)) === prefix ? bytes.subarray(prefix.length) : undefined;

/** `cue` is absent if the record is truncated or of an unknown kind. */
export function parseRecord(bytes: Uint8Array): { cue?: Cue; length: number } {
  const languageEnd = LANGUAGE_OFFSET + integer(bytes, LANGUAGE_OFFSET - 1, 1);
  const length = languageEnd + 2 + integer(bytes, languageEnd, 2);
  const kind = KINDS[integer(bytes, 8, 1)];
  if (!kind || length > bytes.length) return { length };
  const data = bytes.subarray(languageEnd + 2, length);
  const cue: Cue = {
    id: String(integer(bytes, 0, 8)),
    kind,
    data: kind === "caption" || kind === "metadata" ? utf8(data) : btoa(String.fromCharCode(...data)),
    language: utf8(bytes.subarray(LANGUAGE_OFFSET, languageEnd)) || null,
    duration_ms: integer(bytes, 9, 4),
  };
  return { cue, length };
}

/** Parses the payload of an SEI message after its UUID. */
export function parseEntries(bytes: Uint8Array): DueCue[] {
  const cues: DueCue[] = [];
  for (let offset = 0; offset < bytes.length; ) {
    const { cue, length } = parseRecord(bytes.subarray(offset + 2));
    if (cue) cues.push({ cue, ageMs: integer(bytes, offset, 2) });
    offset += 2 + length;
  }
  return cues;
}

/** Parses SEI NAL units without their header byte (H.264, section 7.3.2.3). */
export function parseSei(units: readonly Uint8Array[]): Sei {
  const sei: Sei = { cues: [], closedCaptions: [] };
  for (const unit of units) {
    const bytes = unit.filter((byte, index) => !(byte === 3 && unit[index - 1] === 0 && unit[index - 2] === 0));
    let offset = 0;
    const readNumber = (): number => {
      let value = 0;
      for (; bytes[offset] === 0xff; offset++) value += 0xff;
      return value + (bytes[offset++] ?? 0);
    };
    while (offset < bytes.length) {
      const type = readNumber();
      const size = readNumber();
      const payload = bytes.subarray(offset, offset + size);
      offset += size;
      const entries = type === UNREGISTERED_USER_DATA && after(payload, CUE_OWNER);
      if (entries) sei.cues.push(...parseEntries(entries));
      const closedCaptions = type === REGISTERED_USER_DATA && after(payload, A53_PREFIX);
      if (closedCaptions) sei.closedCaptions.push(closedCaptions);
    }
  }
  return sei;
}

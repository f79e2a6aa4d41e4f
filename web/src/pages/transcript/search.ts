/** Searches captions regardless of case and accents, also for phrases that span several of them. */
import type { Caption } from "../../play/recorded-captions";

export interface Line {
  caption: Caption;
  /** Its text. Parts at odd indexes match the query. */
  parts: string[];
}

const singleLine = (text: string): string => text.normalize().replace(/\s+/g, " ").trim();

/** Keeps the length, so that offsets also apply to the original. */
const fold = (text: string): string =>
  text
    .replace(/[\u00c0-\u03ff\u1e00-\u1fff]/g, (letter) => letter.normalize("NFD").charAt(0))
    .replaceAll("’", "'")
    .toLowerCase()
    .replaceAll("ς", "σ");

/** An empty query returns every line. */
export function search(captions: readonly Caption[], query: string): { lines: Line[]; matches: number } {
  const needle = fold(singleLine(query));
  const texts = captions.map(({ text }) => singleLine(text));
  const haystack = fold(texts.join(" "));
  const lines: Line[] = [];
  let offset = 0;
  let matches = 0;
  let match = needle ? haystack.indexOf(needle) : -1;
  for (const [index, caption] of captions.entries()) {
    const text = texts[index] ?? "";
    const cuts = [0];
    while (match >= 0 && match < offset + text.length) {
      const end = match + needle.length;
      cuts.push(Math.max(0, match - offset), end - offset);
      if (end > offset + text.length) break;
      match = haystack.indexOf(needle, end);
      matches++;
    }
    if (!needle || cuts.length > 1) lines.push({ caption, parts: cuts.map((cut, n) => text.slice(cut, cuts[n + 1])) });
    offset += text.length + 1;
  }
  return { lines, matches };
}

import { bar } from "../text/bar";
import { locale } from "../text/language";

/** In that language itself, for viewers who cannot read the page's. */
export function languageName(tag: string): string {
  if (tag === "und") return bar.unknownLanguage;
  try {
    return new Intl.DisplayNames([tag, locale()], { type: "language" }).of(tag) ?? tag;
  } catch {
    // `Intl` rejects some valid BCP 47 tags.
    return tag;
  }
}

/**
 * The language of the page's texts: the one that was chosen here, else the browser's. English comes with the pages that show it; any other
 * language is one script, loaded before anything is shown in it.
 */
import { recall, remember } from "../ui/storage";
import { useStore } from "../ui/store";

type Translation = typeof import("./de");

/** Each by its own name. */
export const LANGUAGES = { en: "English", de: "Deutsch" } as const;
export type Language = keyof typeof LANGUAGES;

const KEY = "keystone.language";

let now: Language = "en";
let translation: Translation | undefined;
const listeners = new Set<() => void>();
const subscribe = (listener: () => void) => {
  listeners.add(listener);
  return () => listeners.delete(listener);
};

const base = (tag: string): string => tag.replace(/-.*/, "");
const isLanguage = (tag: string): tag is Language => Object.hasOwn(LANGUAGES, tag);

export function preferred(): Language {
  return [recall(KEY), ...navigator.languages.map(base)].find(isLanguage) ?? "en";
}

/** Loads a language and shows all texts in it. `root` gets its `lang` attribute. */
export async function speak(language: Language, root: { lang: string } = document.documentElement): Promise<void> {
  translation = language === "en" ? undefined : await import("./de");
  now = language;
  root.lang = language;
  for (const listener of listeners) listener();
}

/** The same, from now on. */
export function choose(language: Language): Promise<void> {
  remember(KEY, language);
  return speak(language);
}

export const useLanguage = (): Language => useStore(subscribe, () => now);

/** The texts of some pages. A change of the language replaces them in place, so they are read when they are shown, never kept. */
export function texts<Area extends keyof Translation>(area: Area, english: Translation[Area]): Translation[Area] {
  return follow(() => translation?.[area] ?? english);
}

/** Like {@link texts}, for pages that bring all their languages with them. */
export const bundled = <Texts extends object>(all: Record<Language, Texts>): Texts => follow(() => all[now]);

function follow<Texts extends object>(current: () => Texts): Texts {
  const shown = { ...current() };
  listeners.add(() => Object.assign(shown, current()));
  return shown;
}

/** For `Intl`: the reader's own kind of the language, as `en-GB`. */
export const locale = (): string => navigator.languages.find((tag) => base(tag) === now) ?? now;

export function number(value: number, digits = 0): string {
  const options = { minimumFractionDigits: digits, maximumFractionDigits: digits };
  return new Intl.NumberFormat(locale(), options).format(value);
}

/** A number with its noun: `1 viewer`, `2 viewers`. */
export const counted =
  (one: string, other: string) =>
  (count: number): string =>
    `${number(count)} ${new Intl.PluralRules(locale()).select(count) === "one" ? one : other}`;

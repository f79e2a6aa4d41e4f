/**
 * The UI language: the user's choice, or else the browser's. English is bundled with each page. Any other language is
 * one script, which is loaded before rendering.
 */
import { recall, remember } from "../ui/storage";
import { useStore } from "../ui/store";

type Translation = typeof import("./de");

/** Each language's native name. */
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

/** Switches the language and saves the choice. */
export function choose(language: Language): Promise<void> {
  remember(KEY, language);
  return speak(language);
}

export const useLanguage = (): Language => useStore(subscribe, () => now);

/**
 * The texts of one area. A language change replaces them in place, so read them at render time and never cache them.
 */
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

/** The reader's regional variant of the language, such as `en-GB`, for `Intl`. */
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

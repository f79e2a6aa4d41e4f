/**
 * The UI language: the user's choice, or else the browser's. Each area of the UI has one script of texts per
 * language. Only those of the imported areas are loaded, in that language, before anything renders them.
 */
import { recall, remember } from "../ui/storage";
import { useStore } from "../ui/store";

/** Each language's native name, by the name of its folder. */
export const LANGUAGES = { en: "English", de: "Deutsch" } as const;
export type Language = keyof typeof LANGUAGES;

const KEY = "keystone.language";

interface Area {
  scripts: Record<string, () => Promise<object>>;
  shown: object;
  /** The language of `shown`, which starts empty. */
  language?: Language;
}

const areas: Area[] = [];
let now: Language = "en";
/** Differs from `now` while its texts load. */
let wanted: Language = now;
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

async function read({ scripts }: Area, language: Language): Promise<object> {
  for (const [path, load] of Object.entries(scripts)) if (path.startsWith(`./${language}/`)) return load();
  throw new Error(`texts are missing in ${language}`);
}

/** Resolves when every imported area has its texts. They all change language at once; if one cannot, none does. */
export async function loadTexts(): Promise<void> {
  const language = wanted;
  const missing = () => areas.filter((area) => area.language !== language);
  const loaded = new Map<Area, object>();
  try {
    await Promise.all(missing().map(async (area) => loaded.set(area, await read(area, language))));
  } catch (cause) {
    if (language === now) throw cause;
    reportError(cause);
    if (wanted === language) wanted = now;
  }
  // Meanwhile, the user may have chosen again, or a page may have imported more areas.
  if (language !== wanted || missing().some((area) => !loaded.has(area))) return loadTexts();
  for (const [area, content] of loaded) {
    Object.assign(area.shown, content);
    area.language = language;
  }
  now = language;
  for (const listener of listeners) listener();
}

/** Loads a language and shows all texts in it. `root` gets its `lang` attribute. */
export async function speak(language: Language, root: { lang: string } = document.documentElement): Promise<void> {
  wanted = language;
  await loadTexts();
  root.lang = now;
}

/** Switches the language and saves the choice. */
export function choose(language: Language): Promise<void> {
  remember(KEY, language);
  return speak(language);
}

export const useLanguage = (): Language => useStore(subscribe, () => now);

/**
 * The texts of one area, from its script in each language's folder. {@link loadTexts} fills and replaces them in place, so read them at render
 * time and never cache them.
 */
export function texts<Texts extends object>(scripts: Record<string, () => Promise<Texts>>): Texts {
  const shown = {} as Texts;
  areas.push({ scripts, shown });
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

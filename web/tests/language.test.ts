import { afterEach, beforeEach, expect, test, vi } from "vitest";

let language: typeof import("../src/text/language");

beforeEach(async () => {
  vi.resetModules();
  vi.stubGlobal("reportError", vi.fn());
  language = await import("../src/text/language");
});
afterEach(() => vi.unstubAllGlobals());

function area() {
  const en = vi.fn(async () => ({ word: "yes" }));
  const de = vi.fn(async () => ({ word: "ja" }));
  return { en, de, shown: language.texts({ "./en/area.ts": en, "./de/area.ts": de }) };
}

/** Returns a function that lets the German texts arrive. */
function delayGerman({ de }: ReturnType<typeof area>): () => void {
  let arrive = (): void => undefined;
  de.mockReturnValue(
    new Promise((resolve) => {
      arrive = () => resolve({ word: "ja" });
    }),
  );
  return arrive;
}

test("every language has every area", () => {
  const paths = Object.keys(import.meta.glob("../src/text/*/*.ts"));
  const files = (tag: string) => paths.flatMap((path) => path.split(`/${tag}/`).slice(1));
  expect(files("en")).toContain("common.ts");
  for (const tag of Object.keys(language.LANGUAGES)) expect(files(tag)).toEqual(files("en"));
});

test("only the reader's language is loaded, once, also for an area that is imported later", async () => {
  const first = area();
  await language.speak("de");
  const later = area();
  await language.loadTexts();
  for (const { en, de, shown } of [first, later]) {
    expect(shown.word).toBe("ja");
    expect(de).toHaveBeenCalledOnce();
    expect(en).not.toHaveBeenCalled();
  }
});

test("all areas change together, also one that is imported meanwhile", async () => {
  const quick = area();
  const slow = area();
  await language.speak("en");
  const arrive = delayGerman(slow);
  const changed = language.speak("de");
  await vi.dynamicImportSettled();
  expect(quick.shown.word).toBe("yes");
  const late = area();
  arrive();
  await changed;
  expect([quick, slow, late].map(({ shown }) => shown.word)).toEqual(["ja", "ja", "ja"]);
});

test("the last choice wins over one that loads slowly", async () => {
  const slow = area();
  const arrive = delayGerman(slow);
  const first = language.speak("de");
  await language.speak("en");
  arrive();
  await first;
  expect([slow.shown.word, document.documentElement.lang]).toEqual(["yes", "en"]);
});

test("a translation that does not load is reported, and everything is in English", async () => {
  const whole = area();
  const broken = area();
  broken.de.mockRejectedValue(new TypeError("offline"));
  await language.speak("de");
  expect([whole.shown.word, broken.shown.word, document.documentElement.lang]).toEqual(["yes", "yes", "en"]);
  expect(reportError).toHaveBeenCalledOnce();
});

test("a later area that does not load is an error, and not shown in another language", async () => {
  await language.speak("de");
  const broken = area();
  broken.de.mockRejectedValue(new TypeError("offline"));
  await expect(language.loadTexts()).rejects.toThrow("offline");
  expect(broken.shown).toEqual({});
});

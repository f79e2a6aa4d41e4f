/** Texts of the layout, the player and shared components, in the reader's language. */
import type { common as english } from "./en/common";
import { texts } from "./language";

export const common = texts(import.meta.glob<typeof english>("./*/common.ts", { import: "common" }));

/** Where the texts of error codes are. Pages that load later add theirs, so that the player does not have to load them. */
export const problemTexts: (() => Record<string, string>)[] = [() => common.problems];

export const knownProblems = (): Record<string, string> => Object.assign({}, ...problemTexts.map((texts) => texts()));

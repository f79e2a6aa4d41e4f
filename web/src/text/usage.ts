/** Texts of the usage charts. */
import type { usage as english } from "./en/usage";
import { texts } from "./language";

export const usageTexts = texts(import.meta.glob<typeof english>("./*/usage.ts", { import: "usage" }));

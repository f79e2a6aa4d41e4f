/** Texts of viewer limits, monthly traffic and an event's capacity. */
import type { limits as english } from "./en/limits";
import { texts } from "./language";

export const limitTexts = texts(import.meta.glob<typeof english>("./*/limits.ts", { import: "limits" }));

/** Texts for an event's viewers. They load after the player. */
import type { audience as english } from "./en/audience";
import { texts } from "./language";

export const audienceTexts = texts(import.meta.glob<typeof english>("./*/audience.ts", { import: "audience" }));

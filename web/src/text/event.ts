/** Texts for the people who run an event. */
import type { event as english } from "./en/event";
import { texts } from "./language";

export const eventTexts = texts(import.meta.glob<typeof english>("./*/event.ts", { import: "event" }));

/** Texts of the streams that a user has been asked to manage. */
import type { offer as english } from "./en/offers";
import { texts } from "./language";

export const offerTexts = texts(import.meta.glob<typeof english>("./*/offers.ts", { import: "offer" }));

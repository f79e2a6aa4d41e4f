/** Texts of the pause in the expiry of recordings. */
import type { expiry as english } from "./en/expiry";
import { texts } from "./language";

export const expiryTexts = texts(import.meta.glob<typeof english>("./*/expiry.ts", { import: "expiry" }));

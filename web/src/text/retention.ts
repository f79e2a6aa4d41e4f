/** Texts of a stream's storage and retention. */
import type { retention as english } from "./en/retention";
import { texts } from "./language";

export const retention = texts(import.meta.glob<typeof english>("./*/retention.ts", { import: "retention" }));

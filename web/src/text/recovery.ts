/** Texts for invitations and forgotten passwords. */
import type { recovery as english } from "./en/recovery";
import { texts } from "./language";

export const recoveryTexts = texts(import.meta.glob<typeof english>("./*/recovery.ts", { import: "recovery" }));

/** Texts of the operators' pages, in the reader's language. */
import type { admin as english } from "./en/admin";
import { texts } from "./language";

export const admin = texts(import.meta.glob<typeof english>("./*/admin.ts", { import: "admin" }));

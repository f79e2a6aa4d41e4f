/** The link to the manual. */
import type { help as english } from "./en/help";
import { texts } from "./language";

export const help = texts(import.meta.glob<typeof english>("./*/help.ts", { import: "help" }));

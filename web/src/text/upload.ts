/** Texts of image uploads, in the reader's language. The player does not load them. */
import type { upload as english } from "./en/upload";
import { texts } from "./language";

export const uploadTexts = texts(import.meta.glob<typeof english>("./*/upload.ts", { import: "upload" }));

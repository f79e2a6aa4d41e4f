/** Texts of the cameras' pages. */
import type { cameras as english } from "./en/cameras";
import { texts } from "./language";

export const cameraTexts = texts(import.meta.glob<typeof english>("./*/cameras.ts", { import: "cameras" }));

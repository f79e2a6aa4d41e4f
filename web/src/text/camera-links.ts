/** Texts that lead from other pages to the cameras. */
import type { cameraLinks as english } from "./en/camera-links";
import { texts } from "./language";

export const cameraLinks = texts(import.meta.glob<typeof english>("./*/camera-links.ts", { import: "cameraLinks" }));

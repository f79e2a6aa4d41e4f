/** Texts that lead from other pages to the cameras. */
import { cameraLinks as de } from "./de/camera-links";
import { cameraLinks as en } from "./en/camera-links";
import { bundled } from "./language";

export const cameraLinks = bundled({ en, de });

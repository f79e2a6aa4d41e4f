import type { cameraLinks as en } from "../en/camera-links";

export const cameraLinks: typeof en = {
  title: "Kameras",
  connected: (count, all) => `${count} von ${all} verbunden`,
  failing: (count) => `${count} gestört`,
  yours: "Deine Kameras",
};

import type { streamer as english } from "../en/streamer";

export const streamer: typeof english = {
  offline: (name) => `${name} ist gerade nicht live`,
  next: "Der nächste Stream steht unten.",
  later: "Sobald ein Stream beginnt, erscheint er hier.",
  scheduled: "Geplant",
  recent: "Letzte Streams",
};

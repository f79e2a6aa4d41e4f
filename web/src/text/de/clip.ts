import type { clip as english } from "../en/clip";

export const clip: typeof english = {
  from: "Anfang",
  to: "Ende",
  here: { from: "Hier beginnen", to: "Hier enden" },
  download: "Ausschnitt herunterladen",
  keyframes:
    "Dieser Download wird nicht neu kodiert. Er beginnt am Keyframe vor dem Anfang und kann daher länger sein.",
  invalid: "Gib Zeiten innerhalb der Aufzeichnung ein, etwa 1:30. Der Anfang muss vor dem Ende liegen.",
};

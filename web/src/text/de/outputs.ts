import type { outputs as english } from "../en/outputs";

const warnings = {
  no_video: "Der Stream hat kein Video, das Plattformen wie YouTube verlangen. Sende H.264, notfalls ein Standbild.",
  long_keyframe_interval:
    "Keyframes liegen über 4 s auseinander, daher kann es auf Plattformen wie YouTube stocken. Stelle im Encoder 2 s ein.",
  surround_audio: "Der Ton hat mehr als zwei Kanäle, was Plattformen ablehnen können. Stelle den Encoder auf Stereo.",
  audio_sample_rate: "Plattformen können die Abtastrate des Tons ablehnen. Stelle den Encoder auf 44,1 oder 48 kHz.",
  silent_audio:
    "Der Stream hat keinen Ton, daher erhält die Plattform Stille. Ton schaltest du im Encoder oder in der Kamera ein.",
};

export const outputs: typeof english = { warnings };

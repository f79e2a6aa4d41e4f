/** The texts of health warnings. */
import type { HealthWarning, Transcoding } from "../api/schema";
import type { Advice, warnings as english } from "./en/warnings";
import { texts } from "./language";

const warnings = texts(import.meta.glob<typeof english>("./*/warnings.ts", { import: "warnings" }));

/** Which conversion resolves each warning. */
const CONVERSIONS: Record<string, "video" | "audio" | "webrtc"> = {
  unsupported_video_codec: "video",
  unsupported_audio_codec: "audio",
  b_frames: "webrtc",
  no_keyframes: "webrtc",
  long_keyframe_interval: "webrtc",
  unsupported_video_format: "webrtc",
};

export function explain(warning: HealthWarning, transcoding: Transcoding | null | undefined): Advice {
  const { translations, converted, problems } = warnings;
  const { code } = warning;
  if (code === "transcoding_unavailable" && transcoding?.problem) return problems[transcoding.problem] ?? warning;
  const advice = translations[code] ?? warning;
  const conversion = CONVERSIONS[code];
  return conversion && transcoding?.[conversion] ? { ...advice, message: converted[code] ?? advice.message } : advice;
}

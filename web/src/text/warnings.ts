/** The texts of health warnings. They load with the health panel, because the German catalogue counts towards the watch page's size limit. */
import type { HealthWarning, Transcoding } from "../api/schema";
import { warnings as de } from "./de/warnings";
import { type Advice, warnings as en } from "./en/warnings";
import type { Language } from "./language";

/** Which conversion resolves each warning. */
const CONVERSIONS: Record<string, "video" | "audio" | "webrtc"> = {
  unsupported_video_codec: "video",
  unsupported_audio_codec: "audio",
  b_frames: "webrtc",
  no_keyframes: "webrtc",
  long_keyframe_interval: "webrtc",
  unsupported_video_format: "webrtc",
};

export function explain(
  warning: HealthWarning,
  transcoding: Transcoding | null | undefined,
  language: Language,
): Advice {
  const { translations, converted, problems } = { en, de }[language];
  const { code } = warning;
  if (code === "transcoding_unavailable" && transcoding?.problem) return problems[transcoding.problem] ?? warning;
  const advice = translations[code] ?? warning;
  const conversion = CONVERSIONS[code];
  return conversion && transcoding?.[conversion] ? { ...advice, message: converted[code] ?? advice.message } : advice;
}

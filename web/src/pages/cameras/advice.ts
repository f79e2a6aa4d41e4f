/** Health warnings in a camera's terms. The API's remedies are for OBS and ffmpeg. */
import type { HealthWarning, StreamHealth } from "../../api/schema";
import { cameraTexts as text } from "../../text/cameras";

const REMEDIES: Record<string, keyof typeof text.remedies> = {
  b_frames: "bFrames",
  long_keyframe_interval: "keyframes",
  no_keyframes: "keyframes",
  unsupported_video_codec: "video",
  unsupported_video_format: "video",
  unsupported_audio_codec: "audio",
  invalid_audio: "audio",
  no_video: "tracks",
  no_audio: "tracks",
  track_stopped: "tracks",
  stalls: "network",
  packet_loss: "network",
  damaged_audio: "network",
  damaged_video: "network",
  no_output: "restart",
};

function reword(warning: HealthWarning, { transcoding }: StreamHealth): HealthWarning {
  // Most cameras send G.711, and many can send nothing else.
  if (warning.code === "unsupported_audio_codec" && transcoding?.audio)
    return { ...warning, severity: "info", message: text.audioConverted, remedy: text.remedies.nothing };
  const remedy = REMEDIES[warning.code];
  return remedy ? { ...warning, remedy: text.remedies[remedy] } : warning;
}

export function forCamera(health: StreamHealth): StreamHealth {
  const warnings = health.warnings.map((warning) => reword(warning, health));
  const isHarmless = health.status === "warning" && warnings.every(({ severity }) => severity === "info");
  return { ...health, warnings, status: isHarmless ? "good" : health.status };
}

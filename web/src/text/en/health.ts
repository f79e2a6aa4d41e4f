import type { HealthStatus, HealthWarning } from "../../api/schema";

/** By warning code. control-api's own texts are English. */
const translations: Record<string, Pick<HealthWarning, "message" | "remedy">> = {};

export const health = {
  title: "Stream health",
  statuses: {
    offline: "Offline",
    pending: "Checking…",
    good: "Good",
    warning: "Warning",
    error: "Error",
  } satisfies Record<HealthStatus, string>,
  onAir: "On air",
  standby: "Standby",
  encoders: { primary: "Primary encoder", backup: "Backup encoder" },
  noStandby: "None",
  ready: "Ready",
  noSignal: "No signal",
  video: "Video",
  audio: "Audio",
  keyframes: "Keyframes",
  every: (interval: string) => `every ${interval}`,
  stalls: "Stalls",
  channels: (count: number) => ["mono", "stereo"][count - 1] ?? `${count} channels`,
  srt: {
    title: "SRT connection",
    encrypted: "Encrypted",
    unencrypted: "Not encrypted",
    roundTrip: "Round trip",
    latency: "Latency",
    lost: "Packets lost",
    retransmitted: "Retransmitted",
    dropped: "Not recovered",
  },
  translations,
};

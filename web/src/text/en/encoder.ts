import type { ComponentChildren } from "preact";

/** Encoder setup instructions. */
export const encoder = {
  loading: "Loading addresses…",
  program: "Program",
  noKey: (key: ComponentChildren): ComponentChildren => [
    "Replace ",
    key,
    " with your stream key, or create another one to have it filled in here. Existing keys keep working.",
  ],
  keyName: (time: string) => `Encoder, ${time}`,
  withKey:
    "These settings contain your stream key. Copy them now: the key is shown only this once. Anyone who has it can stream here.",
  showCode: "Show QR code",
  hideCode: "Hide QR code",
  noCode: "Create a key above to get a QR code here.",
  server: "Server",
  token: "Bearer token",
  whip: [
    "OBS 30 or later: Settings → Stream, service “WHIP”.",
    "Fill in both fields, then set Output → Encoder to x264 or a hardware H.264 with no B-frames and a keyframe every 2 s.",
    "Start streaming. Viewers see it well under a second later.",
  ],
  whipWarning:
    "For events, use RTMP or SRT. Going by its source code, OBS does not reconnect by WHIP after a server failure or a long network outage.",
  rtmp: [
    "Any OBS: Settings → Stream, service “Custom…”.",
    "Fill in both fields. For the lowest latency, turn off B-frames and set the keyframe interval to 2 s.",
  ],
  srt: [
    "OBS: Settings → Stream, service “Custom…”. Enter the SRT URL as the server and leave the stream key empty.",
    "Encoders with separate fields: choose caller mode, then enter the server and the stream ID.",
  ],
  backupMeans:
    "Optional: a second encoder that streams here with the same key stands by, and takes over when the first one fails.",
  twinMeans:
    "If one encoder sends the same frames to both addresses, a takeover loses none. As shown, both can lead to the same edge. To survive its failure, give each the host and port of a different edge.",
  twinCommand: "One encoder, two edges",
  backupStreamId: "Backup stream ID",
  backupServer: "Backup server",
  backupUrl: (protocol: string) => `Backup URL (${protocol})`,
  srtUrl: "SRT URL",
  passphrase: {
    title: "SRT passphrase",
    required: "Required",
    notSet: "Not set",
    requiredMeans: "SRT encoders and SRT players need this stream's passphrase. Other protocols are not affected.",
    notSetMeans: "Optional: a passphrase encrypts SRT. Every SRT encoder and SRT player of this stream then needs it.",
    copyNow: "Copy the passphrase now. You won't be able to see it again.",
    set: "Set passphrase",
    replace: "Replace passphrase",
    remove: "Remove passphrase",
    hint: "10 to 79 ASCII characters, no spaces",
    setMeans: "Leave it empty to generate one. Connected encoders and players need it when they next connect.",
    save: "Save",
    generate: "Generate",
    removeAsk: "Remove the SRT passphrase?",
    removeMeans: "Encoders and players that still use it will be refused when they next connect.",
  },
  ffmpeg: ["These commands send a test pattern and a tone. Replace the inputs with your own."],
  ffmpegWhip: "WHIP (FFmpeg 8 or later)",
  gstreamer: ["WHIP needs gst-plugins-rs (1.22 or later); RTMP comes with gst-plugins-bad."],
  phone: "Phone app",
  phoneSteps: [
    "The studio needs no app: open this stream on the phone and choose “Studio”.",
    "Moblin (iPhone, free) or Larix Broadcaster: choose the app here, and scan the code with the phone's camera. Then start streaming in the app.",
    "IRL Pro (Android, free) and other RTMP apps: enter the RTMP address, or the server and stream key separately.",
  ],
  larixWarning: "The free version of Larix reportedly adds a watermark and stops after 30 minutes.",
  rtmpAddress: "RTMP address",
  app: "App and protocol",
  codeFor: (app: string) => `QR code for ${app}`,
  openApp: "Open on this phone",
};

export const tracks = {
  video: "HEVC, AV1 and VP9 video",
  byDefault: (mode: string) => `Site default: ${mode}`,
  modes: {
    original: "Keep the original",
    h264: "Always convert to H.264",
  },
  videoMeans:
    "The original is recorded as it is, and converted only for viewers who can't play it. Always converting uses the server's CPU even without viewers. A change applies when the encoder next connects.",
  multitrack: "Several qualities from OBS",
  largest: "Highest quality",
  config: "Config Override (JSON)",
  multitrackMeans: (rate: string) =>
    `OBS 31 or later can encode three qualities itself, so the server converts nothing. This needs a 16:9 canvas and ${rate} of upload.`,
  steps: [
    "In Settings → Stream, turn on “Enable Multitrack Video”. If it is missing, start OBS with --enable-multitrack-video-dev.",
    "Turn on “Enable Config Override”, and paste this text.",
  ],
};

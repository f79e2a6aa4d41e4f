export const streamPage = {
  index: "Sections",
  access: "Access",
  recording: "Recording",
  schedule: "Announcement",
  playback: "Playback",
  ended: "The broadcast has ended",
  lasted: "Duration",
  peak: "Peak viewers",
  statistics: "See the stats",
};

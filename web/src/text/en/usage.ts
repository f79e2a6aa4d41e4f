export const usage = {
  title: "Usage by day",
  month: "Month (UTC)",
  csv: "Download CSV",
  none: "Nothing was used in this month.",
  measures: {
    sent: "Traffic",
    watched: "Time watched",
    live: "Time live",
    stored: "Storage, at most",
    transcoding: "Transcoding",
  },
  kinds: { replay: "Replays", download: "Downloads", restream: "Restreams" } as Record<string, string>,
  peak: (amount: string, day: string) => `Highest: ${amount} on ${day}`,
};

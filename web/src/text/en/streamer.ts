export const streamer = {
  offline: (name: string) => `${name} isn't live right now`,
  next: "The next stream is scheduled below.",
  later: "When a stream starts, it appears here.",
  scheduled: "Scheduled",
  recent: "Recent streams",
};

import { counted } from "../language";

export const timeline = {
  title: "Timeline",
  dateAndTime: "Date and time",
  go: "Go",
  earlier: "Earlier",
  later: "Later",
  zoom: "Zoom",
  repeated: "This time occurs twice",
  skipped: "This time doesn't exist, because the clocks go forward.",
  since: (date: string) => `Recorded since ${date}`,
  nothingAt: (time: string) => `There is no recording of ${time}.`,
  badLink: "The time in this link isn't valid. Choose a date and time above.",
  badClip: "The end must be after the start, by at most 24 hours.",
  link: "Link to this time",
  linkTo: (time: string) => `Link to ${time}`,
  next: "Next part",
  gaps: counted("gap in this period", "gaps in this period"),
  newestOnly: (count: number) => `Only the newest ${count} are listed.`,
  reasons: {
    offline: "The stream was offline.",
    stopped: "Recording was stopped.",
    disk_full: "The server's disk was full.",
    quota_exceeded: "The account's storage was full.",
    missing: "Deleted, lost or not recorded.",
  },
};

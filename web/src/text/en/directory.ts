import { counted } from "../language";

export const directory = {
  title: "Live now",
  streams: counted("live stream", "live streams"),
  looking: "Looking for live streams…",
  none: "No live streams right now",
  noneYet: "New streams appear here automatically.",
  beFirst: "Or be the first: all you need is a camera.",
  upcoming: "Coming up",
  replays: "Replays",
  search: "Search streams",
  clear: "Clear search",
  sort: "Sort by",
  byViewers: "Most viewers",
  byNewest: "Newest first",
  noMatch: (search: string) => `No live streams match “${search}”`,
  noMatchNext: "Check the spelling, or search for a streamer's name.",
};

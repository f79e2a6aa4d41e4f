/** The oldest supported browsers, as docs/player.md states them. The build lowers syntax and styles for them, but adds no missing API. */
export const TARGET = ["chrome111", "edge111", "firefox121", "safari16.4", "ios16.4"];

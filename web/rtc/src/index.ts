/** The entry point of `keystone-rtc`: `play` (WHEP), `publish` (WHIP), and their types. */
export type { Cue } from "./cue.js";
export type { PublisherState } from "./keeper.js";
export { type Player, type PlayerState, type PlayOptions, play, type Token } from "./player.js";
export { Problem } from "./problem.js";
export { type Publisher, type PublishOptions, publish } from "./publisher.js";
export type { Rates, Reading } from "./stats.js";

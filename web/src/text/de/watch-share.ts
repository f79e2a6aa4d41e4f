import type { watchShare as english } from "../en/watch-share";

export const watchShare: typeof english = {
  link: "Link",
  embedCode: "Code zum Einbetten",
};

export const upload = {
  choose: (what: string) => `Add ${what}`,
  change: (what: string) => `Change ${what}`,
  remove: "Remove",
  unreadable: "This file isn't an image that your browser can read.",
};

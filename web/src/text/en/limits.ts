export const limits = {
  max_viewers: { label: "Viewer limit", hint: "How many may watch at once. Leave it empty for no limit." },
  expected_viewers: { label: "Expected audience", hint: "Lets the cluster add servers before the start." },
  none: "None",
  atOnce: (viewers: string) => `${viewers} at a time`,
  trafficLow: (share: string) =>
    `You have used ${share} of this month's traffic. With none left, new viewers are refused.`,
  trafficUsedUp: "This month's traffic is used up, so new viewers are refused. An administrator can raise your limit.",
  verdicts: {
    fits: (expected: string, room: string) =>
      `The cluster can carry the expected audience of ${expected}. It has room for about ${room}.`,
    needs_edges: (expected: string, room: string) =>
      `The expected audience of ${expected} needs more servers: there is room for about ${room} now. Ask an administrator whether they are added automatically.`,
    too_large: (expected: string, room: string) =>
      `The cluster can't carry the expected audience of ${expected}. At its largest, it has room for about ${room}. Contact an administrator.`,
    over_limit: (expected: string, room: string) =>
      `The expected audience of ${expected} exceeds the viewer limit of ${room}.`,
  },
  assumed: "This is an estimate until the cluster has had a larger audience.",
};

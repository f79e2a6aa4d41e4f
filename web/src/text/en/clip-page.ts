export const clipPage = {
  loading: "Loading the clip…",
  expires: (time: string) => `This link expires on ${time}.`,
  invalid: "This clip link doesn't work",
  invalidWhy: "It has expired, was revoked or is incomplete. Ask the sender for a new one.",
};

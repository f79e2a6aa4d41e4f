export const clipLink = {
  share: "Share clip",
  means:
    "Anyone with the link can watch and download this clip, even if it is part of a draft. They need no account, and see nothing else of the stream.",
  checking: "Checking the start and end…",
  notPast: "You can share a clip once its end is in the past.",
  create: "Create clip link",
  link: "Clip link",
  send: "Copy the link now. You won't be able to see it again. It stops playing if its recordings expire or are deleted.",
  close: "Close",
  title: "Clip links",
  expires: (time: string) => `expires ${time}`,
  revokeWhat: (title: string) => `Revoke ${title}`,
};

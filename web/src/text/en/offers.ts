export const offer = {
  title: "You've been asked to manage",
  means:
    "Accepting adds the stream to your list. It also lets its owner hand it over to you, and its recordings then count towards your storage.",
  owner: (name: string) => `Owner: ${name}`,
  accept: "Accept",
  decline: "Decline",
  declineAsk: (title: string) => `Decline to manage “${title}”?`,
  declineMeans: "You can no longer manage it, and any keys and links that you created for it stop working.",
};

export const audience = {
  signIn: "Sign in to watch",
  signInWhy: "This stream is for a signed-in audience. You come back here afterwards.",
  company: "Sign in with your company account",
  password: "Sign in with a password",
  excluded: "You're not in this stream's audience",
  excludedWhy: (email: string) =>
    `You're signed in as ${email}. Ask the organizers for access. If you've just been added to a group, sign in again.`,
  overage: "Your company account is in too many groups for its provider to list. Contact an administrator.",
  unverified: (email: string) =>
    `Your SSO provider hasn't verified ${email}. Ask an administrator about OIDC_TRUST_EMAIL.`,
  again: "Sign in again",
  calendar: "Add to calendar",
  recorded: "The organizers can see who you are and how long you watch.",
  rehearsal: "Rehearsal: only managers can see this.",
  watchReplay: "Watch the replay",
};

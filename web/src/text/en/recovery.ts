export const recovery = {
  forgot: "Forgot your password?",
  means: "Enter your email to get a link that sets a new password.",
  send: "Send reset link",
  sent: "If this email belongs to an account with a password, a link is on its way. It expires in a day.",
  choose: (name: string) => `Hello ${name}. Choose a password to sign in.`,
  revokes: "This signs you out everywhere and revokes your API keys.",
  welcome: "Accept your invitation",
  trust: "They can verify it at the provider, or set OIDC_TRUST_EMAIL.",
  newLink: "Request a new link",
};

import { counted } from "../language";

const people = counted("person", "people");

export const invitations = {
  many: "Invite many",
  list: "People",
  means:
    "Paste addresses, the recipients of a mail, or rows of a spreadsheet. A CSV file needs the columns name and email.",
  example: "Ann Lee <ann@example.com>",
  file: "Or choose a file",
  check: "Check list",
  rows: "Rows of the list",
  line: (line: number) => `Line ${line}`,
  exists: "Already there",
  invalid: "Correct these rows first.",
  invite: (count: number) => `Invite ${people(count)}`,
  done: (count: number) => `Invited ${people(count)}.`,
  mailing: "Their links are being mailed.",
  passOn: "Send each person their link. You won't be able to see the links again.",
  links: "Addresses and links",
  pending: "Invited",
  expired: "Invitation expired",
  queued: "Mail queued",
  failed: "Mail refused",
  willRetry: "The mail server has not accepted the message yet. It will be sent again, or you can pass the link on.",
  againMeans: "Not accepted yet. A new link works for a week, and replaces the previous one.",
  again: "Invite again",
};

export const setup = {
  checking: "Checking SSO and mail…",
  off: (setting: string) => `Not configured. Set ${setting} to turn it on.`,
  connected: "Connected.",
  issuer: "Provider",
  redirect: "Redirect URI",
  unverified: (count: number) =>
    `The provider hasn't verified the email of ${people(count)}. New accounts like these join no audience by email. Set OIDC_TRUST_EMAIL=true if users can't choose their own address there.`,
  overage: (count: number) =>
    `The provider left out the groups of ${people(count)}, because there are too many. Let it send only this application's groups.`,
  own: "Your latest SSO sign-in",
  noClaims: "Sign in with an administrator's company account to see its claims here.",
  verified: "Verified",
  notVerified: "Not verified",
  noRole: "Set under Users, because OIDC_ADMIN_GROUP is not set",
  groups: "Groups",
  claims: "Claims",
  mail: "Mail",
  server: "Server",
  from: "Sender",
  queued: "Queued",
  failed: "Refused",
  recipient: "Recipient",
  send: "Send test mail",
  sent: "The mail server accepted the message. If it doesn't arrive, look in the spam folder.",
  proxy: "Reverse proxy",
  address: "Your IP address",
  links: "Links start with",
  otherSite: (origin: string) => `You opened ${origin}. If others do too, set SITE_URL to that.`,
  shared: (address: string) =>
    `If ${address} is a proxy, let it send X-Forwarded-For, and add it to TRUSTED_PROXIES. Otherwise all its clients share one rate limit.`,
};

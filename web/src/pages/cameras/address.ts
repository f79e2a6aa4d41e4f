/** Separates the password from a pasted address, so that the rest can be shown. */

export interface Address {
  url: string;
  user: string;
  password: string;
}

const MASK = "•••";
const PARAMETER = /([?&_](?:password|passphrase|pass|pwd)=)([^&]+)/i;
/**
 * A password may contain any character, even `@`, so it ends at the first `@` that is followed by a plausible host.
 * In `host:554/path`, the port is not taken for a password.
 */
const LOGINS = [String.raw`[\w-]+\.[\w.-]+|\[[\da-f:.]+\]`, String.raw`[\w-]+`].map(
  (host) => new RegExp(String.raw`^(?!srt)(\w+://)([^:/?[]*):(?!\d+[/?])(.*?)@((?:${host})(?::\d+)?(?:[/?].*)?)$`, "i"),
);

export function split(address: Address): Address {
  const url = address.url.trim();
  const [, scheme, user = "", password = "", rest] = LOGINS.map((login) => login.exec(url)).find(Boolean) ?? [];
  if (scheme) return { url: scheme + rest, user, password };
  const value = PARAMETER.exec(url)?.[2];
  if (!value || value.includes(MASK) || address.user) return { ...address, url };
  return { url: url.replace(PARAMETER, `$1${MASK}`), user: "", password: value };
}

export function join(address: Address): string {
  const { url, user, password } = split(address);
  if (url.includes(MASK)) return url.replace(MASK, () => password.replaceAll("&", "%26"));
  if (!user && !password) return url;
  // control-api tries a password both decoded and as typed. One with `/` or `?` was not encoded, and could be taken for a path.
  const login = [user, password].map(/[/?]/.test(user + password) ? encodeURIComponent : String).join(":");
  return url.replace("://", () => `://${login}@`);
}

/** A link's target and its parameters. Quoted values may contain commas and semicolons. */
const LINK = /<([^>]*)>((?:\s*;\s*[\w-]+\s*=\s*(?:"[^"]*"|[^\s;,]*))*)/g;
const PARAMETER = /([\w-]+)\s*=\s*(?:"([^"]*)"|([^\s;,]*))/g;

/** The STUN and TURN servers in a `Link` header (RFC 9725, section 4.6). */
export function iceServers(header: string | null): RTCIceServer[] {
  return [...(header ?? "").matchAll(LINK)].flatMap(([, urls = "", parameters = ""]) => {
    const entries = [...parameters.matchAll(PARAMETER)].map(([, name = "", quoted, bare]) => [
      name.toLowerCase(),
      quoted ?? bare,
    ]);
    const { rel, username, credential } = Object.fromEntries(entries);
    return rel === "ice-server" ? [{ urls, ...(username && { username, credential }) }] : [];
  });
}

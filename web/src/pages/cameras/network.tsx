/** The line of settings that lets the edges reach a camera in a private network. */
import type { JSX } from "preact";
import { cameraTexts } from "../../text/cameras";
import { Copy } from "../../ui/copy";

const SETTING = "SOURCE_NETWORKS";
const EXAMPLE = "192.168.1.0/24";

/** The host that an edge refused. After a redirect it is not the one that was entered. */
export const refusedHost = (error: string): string | undefined =>
  /(\S+) is in a private network; SOURCE_NETWORKS/.exec(error)?.[1]?.toLowerCase();

/**
 * The network to allow for `host`. A private IPv4 address gives its whole /24, where the other cameras probably are.
 * A host name gives `undefined`, because only the edge can resolve it.
 */
export function networkOf(host: string): string | undefined {
  if (host.includes(":")) return `${host.replace(/[[\]]/g, "")}/128`;
  if (!/^\d+(\.\d+){3}$/.test(host)) return undefined;
  return /^(10|172|192\.168)\./.test(host) ? host.replace(/\d+$/, "0/24") : `${host}/32`;
}

export function AllowNetwork({ host }: { host: string }): JSX.Element {
  const text = cameraTexts.network;
  const network = networkOf(host);
  return (
    <>
      <p>{text.advice}</p>
      <Copy label={network ? text.line : text.example(host)} value={[SETTING, network ?? EXAMPLE].join("=")} />
    </>
  );
}

import type { JSX } from "preact";
import { useWho } from "../../api/keystone";
import { common } from "../../text/common";
import { useSite } from "../../ui/site";

/** A page that the operator has configured, such as a chat. It receives the viewer and the stream. */
export function SidePanel({ id }: { id: string }): JSX.Element | null {
  const { panel } = useSite();
  const who = useWho();
  if (!panel || who.phase === "starting") return null;
  const address = new URL(panel, location.origin);
  address.searchParams.set("stream", id);
  if (who.phase === "in") {
    address.searchParams.set("viewer", who.user.id);
    address.searchParams.set("name", who.user.display_name);
  }
  return <iframe class="side" src={address.href} title={common.watch.panel} />;
}

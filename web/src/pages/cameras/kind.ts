/** Which streams the pages present as cameras, and who may add one. */
import { useWho } from "../../api/keystone";
import type { Source, Stream } from "../../api/schema";
import { useSite } from "../../ui/site";

export type StreamKind = "broadcast" | "camera";

interface Candidate {
  stream: Stream;
  /** The list of sources says `backup`, and a single source `role`. */
  source: (Partial<Pick<Source, "server" | "role">> & { backup?: boolean | undefined }) | null | undefined;
}

/** A programme of recordings, an encoder's backup and an event that is pulled from a server are broadcasts. */
export function isCamera({ stream, source }: Candidate): boolean {
  const isBackup = source?.backup || source?.role === "backup";
  const isEvent = stream.starts_at || stream.duration_minutes || stream.summary || stream.replay;
  return Boolean(source?.server) && !isBackup && !isEvent;
}

export function useMaySetSources(): boolean {
  const who = useWho();
  const site = useSite();
  if (who.phase !== "in" || who.user.watch_only) return false;
  return who.user.role === "admin" || Boolean(site.sources_for_users);
}

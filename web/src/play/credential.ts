import { Problem } from "../../rtc/src/problem";
import { isAdmin, tokenFor } from "../api/keystone";
import { hasJoined, join } from "../api/membership";
import type { Stream } from "../api/schema";
import { startToken } from "./given";
import type { Way } from "./use-player";

/**
 * Gets a viewer's play token: the link's, or the audience's, or a new one for a manager.
 *
 * Managers get one even for a public stream, so that they keep watching when it becomes private. Administrators get
 * one only if they need it, because it is audited.
 */
export async function credential(
  id: string,
  me: string | undefined,
  way: Way,
  load: () => Promise<Stream>,
): Promise<string | undefined> {
  const given = await startToken(id, load);
  if (given !== undefined || me === undefined) return given;
  if (hasJoined(id)) return join(id);
  try {
    const stream = await load();
    const isPrivate = stream.visibility === "private";
    // Only a preview token shows a rehearsal, a draft, or what was trimmed from a replay.
    const preview = Boolean(stream.rehearsal || stream.review_recordings || stream.replay);
    if (stream.owner === me || (stream.can_manage && (isPrivate || preview || !isAdmin())))
      return tokenFor(id, "play", way === "hls", preview);
    return isPrivate ? join(id) : undefined;
  } catch (problem) {
    if (problem instanceof Problem && problem.status === 404) return undefined;
    throw problem;
  }
}

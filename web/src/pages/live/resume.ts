/**
 * Decides whether a page that was live may publish again without a click. That puts a camera on air, so its own
 * broadcast must have been interrupted: not taken over, ended deliberately, or followed by another. While that is
 * unknown, the page waits.
 */

import { Problem } from "../../../rtc/src/problem";
import { call } from "../../api/keystone";
import { studio } from "../../text/studio";

/** How many recent broadcasts to check: more than the reconnects after one interruption can create. */
const BROADCASTS = 20;

const ended = (how: string) => new Problem(403, "ended-on-purpose", how);

/**
 * Returns the ID of the interrupted broadcast. Throws the reason to stay off air, or why it cannot be known.
 * `own` are this page's sessions, from the one that was live last to the one being opened. `interrupted` is the result of an earlier call:
 * once a new session continues the broadcast, the list names that session instead of the lost one.
 */
export async function assertMayResume(stream: string, own: readonly string[], interrupted?: string): Promise<string> {
  const query = { limit: BROADCASTS };
  const { items } = await call("GET /v1/streams/{stream}/broadcasts", { path: { stream }, query });
  for (const { id, session, reason } of items) {
    if (!own.includes(session) || reason === "taken_over") throw ended(studio.problems.takenOver);
    if (reason === "kicked" || reason === "revoked") throw ended(studio.problems.ended);
    if (session === own[0] || (interrupted && id === interrupted)) return id;
  }
  throw new Problem(0, "broadcast-unknown", studio.problems.unknown);
}

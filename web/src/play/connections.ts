/**
 * Shares a browser's six HTTP/1.1 connections to a host among its players. Pushed responses and blocking reloads each hold one, and if they held
 * all, every part would wait for the next.
 */

/** The limit on the pushed responses of all tabs and frames together, and on the blocking reloads of one page. */
const HELD_CONNECTIONS_MAX = 2;

/** The loaders of this page that have a blocking reload. */
const blocked = new Set<object>();

function isMultiplexed(origin: string): boolean {
  const loaded = performance.getEntriesByType("resource") as PerformanceResourceTiming[];
  return loaded.some(({ name, nextHopProtocol }) => name.startsWith(`${origin}/`) && /^h[23]/.test(nextHopProtocol));
}

/** Runs `receive` if a connection can be spared. Insecure pages have no locks, and so cannot tell. */
export async function withConnection(
  origin: string,
  receive: () => Promise<void>,
): Promise<"done" | "taken" | "unknown"> {
  if (isMultiplexed(origin)) {
    await receive();
    return "done";
  }
  if (!navigator.locks) return "unknown";
  for (let slot = 0; slot < HELD_CONNECTIONS_MAX; slot++) {
    const name = `keystone-push ${slot} ${origin}`;
    const hasRun = await navigator.locks.request(name, { ifAvailable: true }, async (lock) => {
      if (lock) await receive();
      return Boolean(lock);
    });
    if (hasRun) return "done";
  }
  return "taken";
}

/** Whether a loader's reload may wait at the server. If so, it counts until `endBlocking`. */
export function beginBlocking(loader: object, url: string): boolean {
  if (blocked.size >= HELD_CONNECTIONS_MAX) return isMultiplexed(new URL(url, location.href).origin);
  blocked.add(loader);
  return true;
}

export function endBlocking(loader: object): void {
  blocked.delete(loader);
}

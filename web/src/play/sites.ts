/** Whether the iframe's ancestors are among the stream's allowed sites. */
import { API_BASE } from "../config";

const TIMEOUT_MS = 3_000;
/** The origin of a page that hides it. */
const HIDDEN = "null";

function ancestors(): string[] {
  if (location.ancestorOrigins) return [...new Set(Array.from(location.ancestorOrigins))];
  return [document.referrer ? new URL(document.referrer).origin : HIDDEN];
}

/** Streams keep playing while control-api is down, so only a refusal stops the player. */
async function mayEmbed(stream: string): Promise<boolean> {
  const isAllowed = async (origin: string): Promise<boolean> => {
    const url = `${API_BASE}/v1/streams/${stream}/site-check?${new URLSearchParams({ origin })}`;
    const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    return (await response.json()).allowed !== false;
  };
  return (await Promise.all(ancestors().map((origin) => isAllowed(origin).catch(() => true)))).every(Boolean);
}

/** The check runs in parallel with playback, so it does not delay the first frame. */
export async function isSiteAllowed(): Promise<boolean> {
  const stream = /^\/embed\/([\w-]+)/.exec(location.pathname)?.[1];
  return !stream || mayEmbed(stream);
}

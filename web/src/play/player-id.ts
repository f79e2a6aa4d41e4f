const KEY = "player_id";

function tabId(): string {
  const fresh = String(Math.random());
  try {
    sessionStorage[KEY] ??= fresh;
    return sessionStorage[KEY];
  } catch {
    // Where storage is denied, a reloaded page waits for its old seat to expire.
    return fresh;
  }
}

/** The query parameter by which this tab keeps its seat under a viewer limit, also after a reload. */
export const PLAYER_ID = `${KEY}=${tabId()}`;

import { tabStore } from "../ui/storage";

const KEY = "player_id";

/** Where storage is denied, a reloaded page waits for its old seat to expire. */
function tabId(): string {
  const id = tabStore.getItem(KEY) ?? String(Math.random());
  tabStore.setItem(KEY, id);
  return id;
}

/** The query parameter by which this tab keeps its seat under a viewer limit, also after a reload. */
export const PLAYER_ID = `${KEY}=${tabId()}`;

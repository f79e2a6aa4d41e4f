/**
 * `localStorage` and `sessionStorage` that never throw. Browsers can deny storage, as in sandboxed frames or with
 * cookies blocked, and it can be full. Then nothing is remembered.
 */

export type Store = Pick<Storage, "getItem" | "setItem" | "removeItem">;

function guarded(open: () => Storage): Store {
  const attempt = <T>(use: (storage: Storage) => T): T | null => {
    try {
      return use(open());
    } catch {
      return null;
    }
  };
  return {
    getItem: (key) => attempt((storage) => storage.getItem(key)),
    setItem: (key, value) => attempt((storage) => storage.setItem(key, value)),
    removeItem: (key) => attempt((storage) => storage.removeItem(key)),
  };
}

export const browserStore = guarded(() => localStorage);
export const tabStore = guarded(() => sessionStorage);

/** One of the viewer's preferences, or the empty string. */
export const recall = (key: string): string => browserStore.getItem(key) ?? "";

export const remember = (key: string, value: string | number | boolean): void =>
  browserStore.setItem(key, String(value));

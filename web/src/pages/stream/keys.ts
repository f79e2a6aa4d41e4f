/** Stream keys that were shown in this window, until it is closed. Kept in memory only: the server has nothing but their hashes. */
import { call } from "../../api/keystone";
import type { KeyInfo } from "../../api/schema";
import { useStore } from "../../ui/store";

const keys = new Map<string, { key: string | undefined; id: string | undefined }>();
const listeners = new Set<() => void>();

/** Remembers a new key for display, or forgets a revoked one if `key` is `undefined`. Omit `id` for the main key. */
export function keepKey(stream: string, key: string | undefined, id?: string): void {
  keys.set(stream, { key, id });
  for (const listener of listeners) listener();
}

export const isMain = (key: KeyInfo): boolean => !key.name && !key.expires_at;

/** Revokes a key, which also disconnects its publisher. */
export async function revokeKey(stream: string, key: KeyInfo): Promise<void> {
  await call("DELETE /v1/streams/{stream}/keys/{key}", { path: { stream, key: key.id } });
  if (keys.get(stream)?.id === (isMain(key) ? undefined : key.id)) keepKey(stream, undefined);
}

export function useKey(stream: string): string | undefined {
  return useStore(
    (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    () => keys.get(stream)?.key,
  );
}

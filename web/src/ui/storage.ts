/** The viewer's preferences. Browsers can deny storage, as in sandboxed frames or with cookies blocked; then nothing is remembered. */

export function recall(key: string): string {
  try {
    return localStorage.getItem(key) ?? "";
  } catch {
    return "";
  }
}

export function remember(key: string, value: string | number | boolean): void {
  try {
    localStorage.setItem(key, String(value));
  } catch {
    // The choice lasts until the page is closed.
  }
}

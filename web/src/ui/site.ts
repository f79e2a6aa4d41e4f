/** The installation's name, branding, features and defaults, from control-api. Cached for the next visit. */
import { call } from "../api/keystone";
import type { Site } from "../api/schema";
import { browserStore } from "./storage";
import { useStore } from "./store";

const KEY = "site";
const listeners = new Set<() => void>();
let site: Site = remembered();

function remembered(): Site {
  try {
    const known: unknown = JSON.parse(browserStore.getItem(KEY) ?? "null");
    if (typeof known === "object" && known && "name" in known) return known as Site;
  } catch {
    // The cache is corrupt. The server will provide the values.
  }
  return { name: "Keystone" };
}

function show(): void {
  const root = document.documentElement;
  root.toggleAttribute("data-brand", Boolean(site.color));
  root.style.setProperty("--brand", site.color ?? "");
}

export async function loadSite(): Promise<void> {
  show();
  const now = await call("GET /v1/site");
  if (JSON.stringify(now) === JSON.stringify(site)) return;
  site = now;
  browserStore.setItem(KEY, JSON.stringify(site));
  show();
  for (const listener of listeners) listener();
}

export function useSite(): Site {
  return useStore(
    (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    () => site,
  );
}

/** The dark, light or system theme. Only its name is stored in the browser. */
import { browserStore } from "./storage";

export type Theme = "auto" | "light" | "dark";

const KEY = "keystone.theme";
const NEXT: Record<Theme, Theme> = { auto: "light", light: "dark", dark: "auto" };

export function theme(): Theme {
  const kept = browserStore.getItem(KEY);
  return kept === "light" || kept === "dark" ? kept : "auto";
}

export function apply(chosen: Theme): void {
  if (chosen === "auto") browserStore.removeItem(KEY);
  else browserStore.setItem(KEY, chosen);
  document.documentElement.dataset.theme = chosen;
}

export const next = (now: Theme): Theme => NEXT[now];

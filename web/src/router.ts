/** Client-side routes. The server responds to all of them with index.html. */
import { useEffect } from "preact/hooks";
import { useSite } from "./ui/site";
import { useStore } from "./ui/store";

export type StreamTab =
  "overview" | "live" | "encoder" | "viewers" | "attendance" | "recordings" | "history" | "settings";
export type AdminTab = "overview" | "streams" | "fleet" | "events" | "webhooks" | "audit" | "users" | "usage" | "setup";

export type Route =
  | { page: "directory" }
  | { page: "signin" }
  | { page: "register" }
  | { page: "account" }
  | { page: "reset" }
  | { page: "forgot" }
  | { page: "streams" }
  | { page: "wall" }
  | { page: "cameras" }
  | { page: "stream"; id: string; tab: StreamTab }
  | { page: "watch"; id: string }
  | { page: "recording"; stream: string; id: string }
  | { page: "streamer"; handle: string }
  | { page: "admin"; tab: AdminTab }
  | { page: "admin-node"; id: string }
  | { page: "admin-enrol" }
  | { page: "admin-stream"; id: string }
  | { page: "lost" };

/** Stream ids as `proto` defines them. Anything else is not found. */
const ID = /^[A-Za-z0-9_-]{1,64}$/;
const RECORDING = /^[0-9a-f]{32}$/;
/** Node ids may have dots. */
const NODE = /^[A-Za-z0-9._-]{1,64}$/;

const STREAM_TABS: readonly string[] = [
  "live",
  "encoder",
  "viewers",
  "attendance",
  "recordings",
  "history",
  "settings",
];
const ADMIN_TABS: readonly string[] = ["streams", "fleet", "events", "webhooks", "audit", "users", "usage", "setup"];
const LOST: Route = { page: "lost" };

/** Streamers' pages are at their handles. */
const HANDLE = /^@[A-Za-z0-9_-]{3,30}$/;

/** Pages whose path is their name. */
const PLAIN = ["signin", "register", "reset", "forgot", "streams", "wall", "account"] as const;
const isPlain = (head: string): head is (typeof PLAIN)[number] => (PLAIN as readonly string[]).includes(head);

export function parse(path: string): Route {
  const parts = path.split("/").filter((part) => part !== "");
  const [head = "", id = "", tail] = parts;
  if (parts.length === 0) return { page: "directory" };
  if (head === "admin") return admin(parts.slice(1));
  if (parts.length === 1 && head === "cameras") return { page: "wall" };
  if (parts.length === 2 && head === "cameras" && id === "list") return { page: "cameras" };
  if (parts.length === 1 && isPlain(head)) return { page: head };
  if (parts.length === 1 && HANDLE.test(head)) return { page: "streamer", handle: head.slice(1).toLowerCase() };
  if (!ID.test(id)) return LOST;
  if (parts.length === 2 && head === "watch") return { page: "watch", id };
  if (parts.length === 3 && head === "watch" && RECORDING.test(tail ?? ""))
    return { page: "recording", stream: id, id: tail ?? "" };
  if (parts.length === 2 && head === "streams") return { page: "stream", id, tab: "overview" };
  if (parts.length === 3 && head === "streams" && STREAM_TABS.includes(tail ?? ""))
    return { page: "stream", id, tab: tail as StreamTab };
  return LOST;
}

function admin(parts: string[]): Route {
  const [head = "", id = ""] = parts;
  if (parts.length === 0) return { page: "admin", tab: "overview" };
  if (parts.length === 1 && ADMIN_TABS.includes(head)) return { page: "admin", tab: head as AdminTab };
  if (parts.length === 1 && head === "enrol") return { page: "admin-enrol" };
  if (parts.length === 2 && head === "nodes" && NODE.test(id)) return { page: "admin-node", id };
  if (parts.length === 2 && head === "streams" && ID.test(id)) return { page: "admin-stream", id };
  return LOST;
}

/** Navigates within the app. `replace` overwrites the current history entry. */
export function go(path: string, replace = false): void {
  if (replace) history.replaceState(null, "", path);
  else history.pushState(null, "", path);
  dispatchEvent(new PopStateEvent("popstate"));
  scrollTo(0, 0);
}

const subscribe = (listener: () => void) => {
  addEventListener("popstate", listener);
  return () => removeEventListener("popstate", listener);
};

/** The current path. Clicks on internal links change it without a page load. */
export function usePath(): string {
  useEffect(() => {
    const clicked = (event: MouseEvent) => {
      const plain = event.button === 0 && !event.metaKey && !event.ctrlKey && !event.shiftKey && !event.altKey;
      const link = event.target instanceof Element ? event.target.closest("a") : null;
      if (!plain || event.defaultPrevented || !link || link.target !== "" || link.origin !== location.origin) return;
      // Leave other services' paths and in-page anchors to the browser.
      if (/^\/(api|rtc|live|hls|embed)\//.test(link.pathname) || link.getAttribute("href")?.startsWith("#")) return;
      event.preventDefault();
      go(link.pathname + link.search + link.hash);
    };
    document.addEventListener("click", clicked);
    return () => document.removeEventListener("click", clicked);
  }, []);
  return useStore(subscribe, () => location.pathname);
}

/** The query string, such as `?q=chess`. */
export const useQueryString = (): string => useStore(subscribe, () => location.search);

/** Replaces the query string without navigating or adding a history entry. */
export function setQueryString(parameters: Record<string, string>): void {
  const query = String(new URLSearchParams(Object.entries(parameters).filter(([, value]) => value !== "")));
  history.replaceState(null, "", location.pathname + (query && `?${query}`));
  dispatchEvent(new PopStateEvent("popstate"));
}

/** Sets the document title. */
export function useTitle(title: string | undefined): void {
  const { name } = useSite();
  useEffect(() => {
    document.title = title === undefined || title === "" ? name : `${title} · ${name}`;
  }, [title, name]);
}

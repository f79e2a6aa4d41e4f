/** Cluster events (`GET /v1/events`): invalidates the queries that they affect, and keeps the latest for display. */
import { useEffect } from "preact/hooks";
import { Problem } from "../../rtc/src/problem";
import { API_BASE } from "../config";
import { useStore } from "../ui/store";
import { listen, type ServerEvent } from "./events";
import { client, useWho } from "./keystone";
import { queries } from "./queries";

/** Maximum number of events kept for display. */
const KEPT_MAX = 200;
/** Invalidations within this time are batched. */
const BATCH_DELAY_MS = 250;
/**
 * A hidden page disconnects after this time: browsers allow six connections per plain-HTTP host, across all windows.
 */
const HIDDEN_TIMEOUT_MS = 60_000;

export interface News {
  /** A sequence number. */
  number: number;
  at: number;
  name: string;
  stream: string | undefined;
  node: string | undefined;
  /** Human-readable details. */
  says: string;
}

type Fields = Record<string, unknown>;
const text = (fields: unknown, name: string): string | undefined => {
  const value = (fields as Fields | null | undefined)?.[name];
  return typeof value === "string" ? value : undefined;
};

/** Parses an event. Returns `undefined` if its body is not JSON. */
export function read({ name, data }: ServerEvent): Omit<News, "number" | "at"> | undefined {
  let body: Fields;
  try {
    body = JSON.parse(data) as Fields;
  } catch {
    return undefined;
  }
  const inner = body.placement ?? body.session ?? body;
  const parts = [text(inner, "role"), text(inner, "protocol"), text(body, "reason")?.replaceAll("_", " ")];
  if (body.deleted === true) parts.push("deleted");
  return {
    name,
    stream: text(inner, "stream") ?? text(body, "stream"),
    node: text(inner, "node") ?? text(body, "node"),
    says: parts.filter((part) => part !== undefined).join(" · "),
  };
}

/** The prefixes of the query keys (`queries.ts`) that an event invalidates. */
export function voided({ name, stream }: Pick<News, "name" | "stream">): string[][] {
  const ofStream =
    stream === undefined
      ? [["stream"]]
      : [
          ["stream", stream],
          ["sessions", stream],
          ["route", stream],
        ];
  switch (name) {
    case "stream_live":
    case "stream_ended":
      return [["streams"], ["nodes"], ["sessions", "all"], ["broadcasts", ...(stream ? [stream] : [])], ...ofStream];
    case "session_opened":
    case "session_closed":
      return [["streams"], ["sessions", "all"], ["nodes"], ...ofStream];
    case "stream_changed":
      return [["streams"], ...ofStream];
    case "node_up":
    case "node_down":
      return [["nodes"], ["route"], ["edges"]];
    default:
      return [];
  }
}

let kept: readonly News[] = [];
let on = false;
let count = 0;
const listeners = new Set<() => void>();
const subscribe = (listener: () => void) => {
  listeners.add(listener);
  return () => listeners.delete(listener);
};
const notify = () => {
  for (const listener of listeners) listener();
};

let due: Map<string, string[]> | "all" | undefined;
/** Without `keys`, invalidates everything, because events may have been missed. */
function invalidateSoon(keys?: string[][]): void {
  if (keys?.length === 0) return;
  if (due === undefined) setTimeout(invalidateNow, BATCH_DELAY_MS);
  if (keys === undefined) due = "all";
  if (keys === undefined || due === "all") return;
  due ??= new Map();
  for (const key of keys) due.set(key.join("\n"), key);
}
function invalidateNow(): void {
  if (due === "all") void queries.invalidateQueries();
  else for (const queryKey of due?.values() ?? []) void queries.invalidateQueries({ queryKey });
  due = undefined;
}

function heard(event: ServerEvent): void {
  const news = read(event);
  if (!news) return;
  // `gap` and `overrun` end the connection, and the next one invalidates everything.
  if (event.name === "gap" || event.name === "overrun") return;
  invalidateSoon(voided(news));
  kept = [{ ...news, number: ++count, at: Date.now() }, ...kept].slice(0, KEPT_MAX);
  notify();
}

function start(): () => void {
  return listen({
    open: (signal) => client.fetch(new Request(new URL(`${API_BASE}/v1/events`, location.href), { signal })),
    heard,
    connected: () => {
      on = true;
      notify();
      invalidateSoon();
    },
    lost: () => {
      on = false;
      notify();
    },
    hopeless: (problem) => problem instanceof Problem && (problem.status === 401 || problem.status === 403),
  });
}

/** Listens while the user is signed in and the page is visible. Only one may be mounted. */
export function Listener(): null {
  const who = useWho();
  const user = who.phase === "in" ? who.user.id : undefined;
  useEffect(() => {
    if (user === undefined) return;
    let stop: (() => void) | undefined = document.hidden ? undefined : start();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const seen = () => {
      clearTimeout(timer);
      if (!document.hidden) stop ??= start();
      else
        timer = setTimeout(() => {
          stop?.();
          stop = undefined;
          on = false;
          notify();
        }, HIDDEN_TIMEOUT_MS);
    };
    document.addEventListener("visibilitychange", seen);
    return () => {
      document.removeEventListener("visibilitychange", seen);
      clearTimeout(timer);
      stop?.();
      kept = [];
      on = false;
      notify();
    };
  }, [user]);
  return null;
}

/** The latest events, newest first. */
export function useNews(): readonly News[] {
  return useStore(subscribe, () => kept);
}

/** Whether the event stream is connected. */
export function useHearing(): boolean {
  return useStore(subscribe, () => on);
}

/** The whole app against a fake server. */
import { QueryClientProvider } from "@tanstack/preact-query";
import { cleanup, fireEvent, render, screen, within } from "@testing-library/preact";
import { afterEach, beforeEach, vi } from "vitest";
import { client } from "../src/api/keystone";
import { leaveAll } from "../src/api/membership";
import { queries } from "../src/api/queries";
import { App } from "../src/app";
import { loadSite } from "../src/ui/site";
import fixtures from "./answers.json";

export interface Sent {
  /** The method and path. */
  route: string;
  query: URLSearchParams;
  body: unknown;
  signedIn: boolean;
}

const LOGIN = fixtures["POST /v1/auth/login"];
export const ME = LOGIN.user.id;
export const STREAM = { id: "hall", title: "Town hall", owner: ME, visibility: "private", can_manage: true };
export const RECORDING = {
  id: "a".repeat(32),
  stream: "hall",
  title: "Q1 <b>results</b>",
  state: "ready",
  started_at: "2026-01-01T10:00:00Z",
  duration_ms: 60_000,
  bytes: 1e6,
  gaps: 0,
  private: false,
};

let answers: Record<string, unknown>;
let requests: Sent[];

/** `response` is a body, or a function of the request that returns a body or a `Response`. */
export function answer(route: string, response: object | ((request: Sent) => object)): void {
  answers[route] = response;
}
export const refuse = (status: number, code: string): Response => Response.json({ code }, { status });
export const sent = (route?: string): Sent[] => requests.filter((each) => !route || each.route === route);

async function serve(input: Request | string): Promise<Response> {
  const request = typeof input === "string" ? new Request(new URL(input, location.href)) : input;
  const url = new URL(request.url);
  const seen = {
    route: `${request.method} ${url.pathname.replace("/api", "")}`,
    query: url.searchParams,
    body:
      request.headers.get("content-type") === "text/csv"
        ? await request.text()
        : JSON.parse((await request.text()) || "null"),
    signedIn: request.headers.has("authorization"),
  };
  requests.push(seen);
  const known = answers[seen.route] ?? refuse(404, "route-not-found");
  const response = typeof known === "function" ? known(seen) : known;
  return response instanceof Response ? response : Response.json(response);
}

/** Call this once in a test file. */
export function fakeServer(): void {
  beforeEach(() => {
    requests = [];
    answers = {
      ...fixtures,
      "GET /v1/site": { name: "Keystone", recordings: true },
      "GET /v1/streams/hall": STREAM,
      "GET /v1/streams/hall/clips": { items: [] },
      "GET /v1/streams/hall/recordings": { items: [] },
      "POST /v1/streams/hall/tokens": ({ body }: Sent) => ({
        token: (body as { preview?: boolean }).preview ? "preview" : "plain",
      }),
    };
    vi.stubGlobal("fetch", serve);
    vi.stubGlobal("RTCPeerConnection", class {});
    vi.stubGlobal("RTCRtpReceiver", {});
  });
  afterEach(async () => {
    cleanup();
    await client.logout().catch(() => undefined);
    queries.clear();
    leaveAll();
  });
}

/** Opens a page as a user with that role, or signed out. */
export async function visit(path: string, role: "user" | "admin" | "stranger" = "user"): Promise<void> {
  answer("POST /v1/auth/login", { ...LOGIN, user: { ...LOGIN.user, role } });
  await (role === "stranger" ? client.start() : client.login("ada@example.com", "x"));
  await loadSite();
  history.replaceState(null, "", path);
  render(
    <QueryClientProvider client={queries}>
      <App />
    </QueryClientProvider>,
  );
}

export async function press(name: string | RegExp): Promise<void> {
  fireEvent.click(await screen.findByRole("button", { name }));
}
export const dialog = async () => within(await screen.findByRole("dialog"));
export async function confirm(name: string): Promise<void> {
  fireEvent.click((await dialog()).getByRole("button", { name }));
}
export async function fill(label: string, value: string): Promise<void> {
  fireEvent.input(await screen.findByLabelText(label), { target: { value } });
}

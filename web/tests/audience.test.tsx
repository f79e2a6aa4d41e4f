/** The requests of an open watch page. Each is multiplied by the audience. */
import { QueryClientProvider } from "@tanstack/preact-query";
import { act, cleanup, render, screen } from "@testing-library/preact";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { withJitter } from "../rtc/src/player";
import { Problem } from "../rtc/src/problem";
import { client } from "../src/api/keystone";
import { queries } from "../src/api/queries";
import { Watch } from "../src/pages/watch";
import { forgetToken } from "../src/play/given";
import "../src/pages/event/viewer";
import "../src/ui/recordings";
import { loadSite } from "../src/ui/site";

const offer = vi.hoisted(() => vi.fn());
vi.mock("../rtc/src/whep", () => ({ watch: offer }));

const STATUS = "streams/hall";
const LINK = `${STATUS}/tokens:open`;
const JOIN = `${STATUS}/tokens:join`;
const LIST = `${STATUS}/recordings`;
const LIVE = { epoch: 1, protocol: "rtmp", since: "2026-01-01T00:00:00Z", viewers: 0 };
const MEDIA = { video: true, audio: true, webrtc: true };

let routes: Record<string, () => Response>;
let requests: string[];
let stream: object;
const count = (path: string) => requests.filter((each) => each === path).length;

async function pass(seconds: number): Promise<void> {
  for (let step = 0; step < 2 * seconds; step++) await act(async () => void (await vi.advanceTimersByTimeAsync(500)));
}

async function open(): Promise<void> {
  await Promise.all([loadSite(), client.start()]);
  render(
    <QueryClientProvider client={queries}>
      <Watch id="hall" />
    </QueryClientProvider>,
  );
  await pass(1);
  await vi.dynamicImportSettled();
  await pass(1);
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date"] });
  history.replaceState(null, "", "/watch/hall?k=code");
  localStorage.clear();
  forgetToken();
  offer.mockReset().mockRejectedValue(new Problem(409, "stream-not-live", ""));
  requests = [];
  stream = { id: "hall", title: "Town hall", owner: "ann", visibility: "private", recordings_version: "1" };
  routes = {
    site: () => Response.json({ name: "Keystone", recordings: true }),
    [LINK]: () => Response.json({ token: "t" }),
    [STATUS]: () => Response.json(stream),
    [LIST]: () => Response.json({ items: [] }),
  };
  vi.stubGlobal("RTCPeerConnection", class {});
  vi.stubGlobal("RTCRtpReceiver", {});
  vi.stubGlobal("fetch", async (input: Request | string) => {
    const url = new URL(typeof input === "string" ? input : input.url, location.href);
    const path = url.pathname.replace("/api/v1/", "");
    requests.push(path);
    const isMember = JOIN in routes && typeof input !== "string" && input.headers.has("authorization");
    const route = path === STATUS && !isMember && !url.searchParams.has("token") ? undefined : routes[path];
    return route?.() ?? Response.json({ code: "stream-not-found" }, { status: 404 });
  });
});
afterEach(() => {
  cleanup();
  queries.clear();
  vi.useRealTimers();
});

test("a page exchanges its link once, polls only the status, and connects when the tracks are known", async () => {
  await open();
  expect([count(LINK), count(LIST)]).toEqual([1, 1]);
  requests = [];
  await pass(60);
  expect(requests).toEqual(Array(12).fill(STATUS));

  stream = { ...stream, live: LIVE, recordings_version: "2" };
  await pass(5);
  expect([offer.mock.calls.length, count(LIST)]).toEqual([1, 1]);
  offer.mockReturnValue(new Promise(() => undefined));
  stream = { ...stream, live: { ...LIVE, media: MEDIA } };
  await pass(2);
  expect(offer).toHaveBeenCalledTimes(2);
  requests = [];
  await pass(60);
  expect(requests).toEqual(Array(4).fill(STATUS));
});

test("a crowd that has waited spreads its joins", async () => {
  const random = vi.spyOn(Math, "random").mockReturnValue(0.8);
  await open();
  offer.mockClear().mockReturnValue(new Promise(() => undefined));
  stream = { ...stream, live: { ...LIVE, audience: 5_000, media: MEDIA } };
  await pass(12);
  expect(offer).not.toHaveBeenCalled();
  await pass(6);
  expect(offer).toHaveBeenCalledTimes(1);
  random.mockRestore();
});

test("without control-api, a waiting page asks the edge", async () => {
  await open();
  routes[STATUS] = () => new Response(null, { status: 502 });
  await pass(40);
  expect(offer.mock.calls.length).toBeGreaterThan(1);
});

test("a rate-limited page says so, and gets its title afterwards", async () => {
  const working = { ...routes };
  routes[LINK] = () => Response.json({ code: "rate-limited" }, { status: 429, headers: { "Retry-After": "3" } });
  await open();
  screen.getByText(/The server is busy/);
  expect([count(LINK), screen.queryByText("Private stream")]).toEqual([1, null]);
  routes = working;
  await pass(8);
  screen.getByRole("heading", { name: "Town hall" });
  expect(count(LINK)).toBe(2);
});

test("a link that is revoked while the page waits is shown as invalid", async () => {
  await open();
  routes = { [LINK]: () => Response.json({ code: "link-invalid" }, { status: 403 }) };
  offer.mockRejectedValue(new Problem(401, "token-invalid", ""));
  await pass(30);
  expect([screen.getByRole("alert").dataset.code, count(LINK)]).toEqual(["link-invalid", 2]);
});

test("a signed-in viewer neither renews the sign-in nor opens an event stream", async () => {
  localStorage.setItem("keystone.signed-in", "1");
  routes["auth/refresh"] = () => Response.json({ access_token: "a", expires_in: 40, user: { id: "bob" } });
  await open();
  await pass(60);
  expect([client.who.phase, count("auth/refresh"), count("events")]).toEqual(["in", 1, 0]);
});

test("a member of the audience joins once, polls without the sign-in, and is told when access ends", async () => {
  history.replaceState(null, "", "/watch/hall");
  localStorage.setItem("keystone.signed-in", "1");
  routes["auth/refresh"] = () => Response.json({ access_token: "a", expires_in: 40, user: { id: "cy" } });
  routes[JOIN] = () => Response.json({ token: "t", identified: true });
  await open();
  await pass(60);
  screen.getByText(/The organizers can see who you are/);
  expect([count(JOIN), count("auth/refresh")]).toEqual([1, 1]);
  routes[STATUS] = () => Response.json({ code: "not-in-audience" }, { status: 403 });
  await pass(6);
  await vi.dynamicImportSettled();
  await pass(1);
  screen.getByRole("heading", { name: "You're not in this stream's audience" });
  requests = [];
  await pass(60);
  expect(requests).toEqual([]);
});

test.each([
  ["groups", /too many groups/],
  ["email", /hasn't verified cy@example.org/],
])("a refusal because of the provider's %s says so", async (field, reason) => {
  history.replaceState(null, "", "/watch/hall");
  localStorage.setItem("keystone.signed-in", "1");
  const user = { id: "cy", email: "cy@example.org" };
  routes["auth/refresh"] = () => Response.json({ access_token: "a", expires_in: 40, user });
  const refuse = () => Response.json({ code: "not-in-audience", field }, { status: 403 });
  routes[STATUS] = refuse;
  routes[JOIN] = refuse;
  await open();
  await vi.dynamicImportSettled();
  await pass(1);
  screen.getByText(reason);
});

test("refused viewers return at different times, and never early", () => {
  const delays = Array.from({ length: 50 }, () => withJitter(2, new Problem(429, "rate-limited", "")));
  expect(new Set(delays.filter((seconds) => seconds >= 2 && seconds <= 4)).size).toBe(50);
});

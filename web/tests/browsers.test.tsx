import { screen, waitFor } from "@testing-library/preact";
import { expect, test, vi } from "vitest";
import { answer, fakeServer, press, refuse, STREAM, visit } from "./site";

fakeServer();

const sources = import.meta.glob<string>(["../{src,rtc/src}/**/*.{ts,tsx}", "!**/*.d.ts"], {
  query: "?raw",
  import: "default",
  eager: true,
});
const filesWith = (pattern: RegExp): string[] =>
  Object.keys(sources).filter((path) => pattern.test(sources[path] ?? ""));

test("storage, which browsers can deny, is used in one place", () => {
  expect(filesWith(/\b(local|session)Storage\b/)).toEqual(["../src/ui/storage.ts"]);
});

test("no script uses a known DOM function that the oldest browsers lack, which TypeScript cannot tell", () => {
  expect(
    filesWith(
      /\b(URL\.(canParse|parse)|AbortSignal\.any|Response\.json|requestIdleCallback|checkVisibility|showPopover)\(/,
    ),
  ).toEqual([]);
});

const CALENDAR = "/v1/streams/hall/calendar.ics";

async function addToCalendar(stream: object, query: string, role: "user" | "stranger") {
  const assign = vi.spyOn(location, "assign").mockReturnValue();
  answer("GET /v1/streams/hall", { ...STREAM, starts_at: "2999-01-01T10:00:00Z", ...stream });
  answer("POST /v1/streams/hall/tokens:join", { token: "member" });
  answer("GET /v1/streams/hall/tokens:open", { token: "link" });
  await visit(`/watch/hall${query}`, role);
  await press("Add to calendar");
  return assign;
}

const FOREIGN = { owner: "another", can_manage: false };

test.each([
  ["a public stream", { visibility: "public" }, "", "user", ""],
  ["its owner", {}, "", "user", "token=plain"],
  ["its audience", FOREIGN, "", "user", "token=member"],
  ["a share link", FOREIGN, "?k=code", "stranger", "token=link&k=code"],
] as const)("the calendar file opens by HTTP for %s", async (_, stream, query, role, expected) => {
  answer(`GET ${CALENDAR}`, {});
  const assign = await addToCalendar(stream, query, role);
  await waitFor(() => expect(assign).toHaveBeenCalledWith(`${location.origin}/api${CALENDAR}?${expected}`));
});

test("a refused calendar file is explained, and the page stays", async () => {
  answer(`GET ${CALENDAR}`, () => refuse(429, "rate-limited"));
  const assign = await addToCalendar({}, "", "user");
  await screen.findByText("Too many attempts.");
  expect(assign).not.toHaveBeenCalled();
});

import { afterEach, expect, test, vi } from "vitest";
import { Problem } from "../rtc/src/problem";
import { leaveAll } from "../src/api/membership";
import type { Stream } from "../src/api/schema";
import { credential } from "../src/play/credential";
import { behind, givenToken } from "../src/play/given";

const tokenFor = vi.hoisted(() => vi.fn(async (id: string) => `token of ${id}`));
vi.mock("../src/api/keystone", () => ({ tokenFor, isAdmin: () => false, call: async () => ({ token: "member" }) }));

const at = (path: string) => history.replaceState(null, "", path);
const answers = (status: number, body: object) =>
  vi.spyOn(globalThis, "fetch").mockImplementation(async () => Response.json(body, { status }));
const unseen = async (): Promise<Stream> => {
  throw new Problem(404, "stream-not-found", "there is no such stream");
};

afterEach(() => {
  vi.restoreAllMocks();
  at("/");
  leaveAll();
});

test("owners watch their own stream with a token, so that playback continues if it becomes private", async () => {
  for (const visibility of ["public", "unlisted", "private"] as const) {
    const load = async () => ({ id: "cam1", owner: "ann", visibility }) as Stream;
    expect(await credential("cam1", "ann", "webrtc", load)).toBe("token of cam1");
    expect(await credential("cam1", "bob", "webrtc", load)).toBe(visibility === "private" ? "member" : undefined);
    expect(await credential("cam1", undefined, "webrtc", load)).toBeUndefined();
  }
});

test.each([
  [{}, false],
  [{ rehearsal: true }, true],
  [{ review_recordings: true }, true],
])("for %o a manager's token is a preview: %s", async (state, preview) => {
  await credential(
    "cam1",
    "bob",
    "hls",
    async () => ({ owner: "ann", can_manage: true, visibility: "public", ...state }) as Stream,
  );
  expect(tokenFor).toHaveBeenLastCalledWith("cam1", "play", true, preview);
});

test("a link's code is exchanged once for all sessions", async () => {
  at("/watch/cam1?k=abc");
  const asked = answers(200, { token: "t1" });
  expect(await credential("cam1", undefined, "webrtc", unseen)).toBe("t1");
  expect(await givenToken("cam1")).toBe("t1");
  expect(asked).toHaveBeenCalledOnce();
  const [path, init] = asked.mock.calls[0] ?? [];
  expect([path, init?.body]).toEqual(["/api/v1/streams/cam1/tokens:open", '{"code":"abc"}']);
  await credential("cam1", undefined, "webrtc", unseen);
  expect(asked).toHaveBeenCalledOnce();
  expect(behind()).toBe("?k=abc");
});

test("an invalid link is rejected, unless the stream plays without it", async () => {
  at("/watch/cam1?k=old");
  answers(403, { code: "link-invalid", detail: "this link is invalid or has expired" });
  await expect(credential("cam1", undefined, "webrtc", unseen)).rejects.toMatchObject({ code: "link-invalid" });
  const load = async () => ({ id: "cam1", owner: "ann", visibility: "public" }) as Stream;
  expect(await credential("cam1", undefined, "webrtc", load)).toBeUndefined();
});

test("older links contain the token itself", async () => {
  at("/watch/cam1#token=t0");
  expect(await credential("cam1", undefined, "hls", unseen)).toBe("t0");
  expect(behind()).toBe("#token=t0");
});

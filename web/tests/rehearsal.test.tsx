import { QueryClientProvider } from "@tanstack/preact-query";
import { cleanup, fireEvent, render, screen, waitFor, within } from "@testing-library/preact";
import type { JSX } from "preact";
import { afterEach, expect, test, vi } from "vitest";
import { queries } from "../src/api/queries";
import type { Source, Stream } from "../src/api/schema";
import { RehearsalBar } from "../src/pages/event/rehearsal";
import { Overview } from "../src/pages/stream/overview";

vi.mock("../src/api/keystone", async (original) => ({ ...(await original<object>()), manages: () => true }));

const STREAM = { id: "cam", title: "Gate", visibility: "public" } as Stream;
const CAMERA: Source = { server: "rtsp://camera.example", mode: "always", role: "primary", state: "idle" };

/** Returns the changes that the page sends. */
function show(page: JSX.Element, source: Source | undefined): unknown[] {
  const changes: unknown[] = [];
  vi.stubGlobal("fetch", async (request: Request) => {
    if (request.method === "PATCH") changes.push(await request.json());
    if (!request.url.endsWith("/source")) return Response.json({ items: [] });
    return source ? Response.json(source) : Response.json({}, { status: 404 });
  });
  render(<QueryClientProvider client={queries}>{page}</QueryClientProvider>);
  return changes;
}

afterEach(() => {
  cleanup();
  queries.clear();
  vi.unstubAllGlobals();
});

test("a stream without a source offers a rehearsal", async () => {
  show(<Overview stream={STREAM} />, undefined);
  await screen.findByRole("button", { name: "Rehearse first" });
});

test("a camera offers no rehearsal, also while its source is loading", async () => {
  show(<Overview stream={STREAM} />, CAMERA);
  expect(screen.queryByText("Rehearse first")).toBeNull();
  await screen.findByTestId("source");
  expect(screen.queryByText("Rehearse first")).toBeNull();
});

test("a camera in rehearsal says that it is not being recorded, and offers the way out", async () => {
  const changes = show(<RehearsalBar stream={{ ...STREAM, rehearsal: true }} />, CAMERA);
  await screen.findByText("Not being recorded.");
  fireEvent.click(screen.getByRole("button", { name: "End rehearsal" }));
  fireEvent.click(within(await screen.findByRole("dialog")).getByRole("button", { name: "End rehearsal" }));
  await waitFor(() => expect(changes).toEqual([{ rehearsal: false }]));
});

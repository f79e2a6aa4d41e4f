import { QueryClientProvider } from "@tanstack/preact-query";
import { cleanup, fireEvent, render, screen, waitFor } from "@testing-library/preact";
import { afterEach, expect, test, vi } from "vitest";
import { queries } from "../src/api/queries";
import type { Source, Stream } from "../src/api/schema";
import { SourceForm } from "../src/pages/stream/source-form";

afterEach(() => {
  cleanup();
  vi.unstubAllGlobals();
});

test("adding a private recording asks for consent again", async () => {
  const start_at = "2030-01-01T00:00:00Z";
  const ready = { state: "ready", started_at: start_at, duration_ms: 1000 };
  const items = [
    { ...ready, id: "a", title: "Rehearsal", private: true },
    { ...ready, id: "b", title: "Board", private: false, stream_private: true },
  ];
  const sent: unknown[] = [];
  vi.stubGlobal("fetch", async (request: Request) => {
    if (request.method === "PUT") sent.push(await request.json());
    return Response.json(request.url.endsWith("/source") ? saved : { items });
  });
  const saved: Source = {
    recordings: ["a"],
    private_recordings: ["a"],
    start_at,
    mode: "always",
    role: "primary",
    state: "idle",
  };
  render(
    <QueryClientProvider client={queries}>
      <SourceForm stream={{ id: "cam", visibility: "public" } as Stream} saved={saved} onClose={vi.fn()} />
    </QueryClientProvider>,
  );
  const consent = () => screen.findByLabelText<HTMLInputElement>("Play the restricted recordings too");
  expect((await consent()).checked).toBe(true);
  fireEvent.click(screen.getByLabelText(/Board.*Private/));
  expect((await consent()).validity.valueMissing).toBe(true);
  fireEvent.click(await consent());
  fireEvent.submit((await consent()).form as HTMLFormElement);
  await waitFor(() => expect(sent).toMatchObject([{ recordings: ["a", "b"], allow_private: true }]));
});

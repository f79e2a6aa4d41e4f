import { QueryClientProvider } from "@tanstack/preact-query";
import { cleanup, fireEvent, render, screen, waitFor } from "@testing-library/preact";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { queries } from "../src/api/queries";
import { StreamKeys } from "../src/pages/stream/stream-keys";
import answers from "./answers.json";

const stream = { ...answers["GET /v1/streams/cam1"], visibility: "public" as const, live: null };
const copied: string[] = [];

beforeEach(async () => {
  queries.clear();
  copied.length = 0;
  vi.stubGlobal("fetch", async ({ method }: Request) =>
    Response.json(
      method === "POST"
        ? { ...answers["GET /v1/streams/cam1/keys"].items[1], stream_key: "sk_new" }
        : answers["GET /v1/streams/cam1/keys"],
    ),
  );
  vi.stubGlobal("navigator", {
    languages: ["en"],
    clipboard: { writeText: async (text: string) => void copied.push(text) },
  });
  render(
    <QueryClientProvider client={queries}>
      <StreamKeys stream={stream} />
    </QueryClientProvider>,
  );
  fireEvent.click(await screen.findByRole("button", { name: "Create key" }));
  fireEvent.submit((await screen.findByLabelText("Name")).closest("form") as HTMLFormElement);
  await screen.findByRole("button", { name: "Show Stream key" });
});
afterEach(() => {
  cleanup();
  vi.unstubAllGlobals();
});

const warning = "Copy your stream key now. You won't be able to see it again.";
const isOpen = () => screen.queryByRole("button", { name: "Copy Stream key" }) !== null;

test("a new key that was not copied takes a second press to close", async () => {
  fireEvent.click(screen.getByRole("button", { name: "Done" }));
  await screen.findByText(warning);
  expect(isOpen()).toBe(true);
  fireEvent.click(screen.getByRole("button", { name: "Close without copying" }));
  await waitFor(() => expect(isOpen()).toBe(false));
});

test("Escape warns too", async () => {
  const cancel = new Event("cancel", { cancelable: true });
  fireEvent(screen.getByRole("dialog"), cancel);
  expect(cancel.defaultPrevented).toBe(true);
  await screen.findByText(warning);
});

test("once it was copied, it closes at once", async () => {
  fireEvent.click(screen.getByRole("button", { name: "Copy Stream key" }));
  await screen.findByText("Copied");
  expect(copied).toEqual(["sk_new"]);
  fireEvent.click(screen.getByRole("button", { name: "Done" }));
  await waitFor(() => expect(isOpen()).toBe(false));
});

test("a key is masked until it is revealed", () => {
  expect(document.body.innerHTML).not.toContain("sk_new");
  fireEvent.click(screen.getByRole("button", { name: "Show Stream key" }));
  screen.getByText("sk_new");
  fireEvent.click(screen.getByRole("button", { name: "Hide Stream key" }));
  expect(document.body.innerHTML).not.toContain("sk_new");
});

test("a key that cannot be copied is revealed, so that it can be selected", async () => {
  vi.spyOn(navigator.clipboard, "writeText").mockRejectedValue(new Error("denied"));
  fireEvent.click(screen.getByRole("button", { name: "Copy Stream key" }));
  await screen.findByText("sk_new");
});

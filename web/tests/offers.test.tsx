import { screen, waitFor } from "@testing-library/preact";
import { expect, test } from "vitest";
import { answer, confirm, fakeServer, ME, press, STREAM, sent, visit } from "./site";

fakeServer();

const ACCEPT = "POST /v1/streams/hall/managers:accept";
const DECLINE = `DELETE /v1/streams/hall/managers/${ME}`;

async function showOffer(): Promise<void> {
  answer("GET /v1/streams", ({ query }) => {
    const list = sent(ACCEPT).length > 0 ? "me" : "offered";
    return { items: query.get("owner") === list && sent(DECLINE).length === 0 ? [STREAM] : [] };
  });
  answer(ACCEPT, {});
  answer(DECLINE, {});
  await visit("/streams");
  await screen.findByText(/lets its owner hand it over to you/);
}

test("an accepted offer moves into the list", async () => {
  await showOffer();
  await press("Accept Town hall");
  await screen.findByRole("link", { name: "Studio: Town hall" });
  await waitFor(() => expect(screen.queryByText("Accept")).toBeNull());
});

test("a declined offer is gone", async () => {
  await showOffer();
  await press("Decline Town hall");
  await confirm("Decline");
  await waitFor(() => expect(screen.queryByText("Accept")).toBeNull());
});

test.each([
  ["user", ["Make owner bo@example.com"]],
  ["admin", ["Make owner al@example.com", "Make owner bo@example.com"]],
] as const)("an owner with the role %s is offered %j", async (role, offered) => {
  const pending = { id: "al", email: "al@example.com", pending: true };
  answer("GET /v1/streams/hall/managers", { items: [pending, { id: "bo", email: "bo@example.com" }] });
  await visit("/streams/hall/settings", role);
  await screen.findByText("Not accepted yet");
  expect(screen.getAllByText("Make owner").map(({ textContent }) => textContent)).toEqual(offered);
});

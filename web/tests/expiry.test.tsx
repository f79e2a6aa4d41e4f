import { screen, waitFor } from "@testing-library/preact";
import { expect, test } from "vitest";
import { answer, confirm, fakeServer, press, RECORDING, sent, visit } from "./site";

fakeServer();

const PATH = `/v1/streams/hall/recordings/${RECORDING.id}`;
const RESUME = "POST /v1/recordings/expiry:resume";
const EXPIRED = { ...RECORDING, expired_at: "2031-03-01T12:00:00Z", erase_at: "2031-03-04T12:00:00Z" };
const RETENTION = { days: 30, grace_hours: 72, stored_bytes: 0, kept_bytes: 0, bytes_per_day: 0 };

async function showExpired(retention: object): Promise<void> {
  answer("GET /v1/streams/hall/recordings", ({ query }) => ({ items: query.has("expired") ? [EXPIRED] : [] }));
  answer("GET /v1/streams/hall/retention", retention);
  await visit("/streams/hall/recordings");
}

test("an expired recording says when it is erased, and can be restored or deleted", async () => {
  answer(`POST ${PATH}:restore`, RECORDING);
  answer(`DELETE ${PATH}`, {});
  await showExpired(RETENTION);
  await screen.findByText(/Will be erased on Mar \d, 2031/);
  await screen.findByText(/can be restored for 3 days/);
  await press(`Restore ${RECORDING.title}`);
  await waitFor(() => expect(sent(`POST ${PATH}:restore`)).toHaveLength(1));
  await press(`Delete ${RECORDING.title}`);
  await confirm("Delete");
  await waitFor(() => expect(sent(`DELETE ${PATH}`)).toHaveLength(1));
});

test("while expiry is paused, a manager gets no date and no button", async () => {
  await showExpired({ ...RETENTION, expiry_paused: { reason: "restored" } });
  await screen.findByText(/An administrator can resume it/);
  await screen.findByText(/grace period does not end/);
  expect(screen.queryByText("Resume expiry")).toBeNull();
});

test("an administrator resumes expiry on the first page", async () => {
  answer("GET /v1/recordings/storage", () =>
    sent(RESUME).length > 0 ? {} : { expiry_paused: { reason: "restored" } },
  );
  answer(RESUME, {});
  await visit("/admin", "admin");
  await press("Resume expiry");
  await confirm("Resume expiry");
  await waitFor(() => expect(screen.queryByText(/Expiry is paused/)).toBeNull());
});

test("a pause for a wrong clock cannot be ended by a button", async () => {
  answer("GET /v1/recordings/storage", { expiry_paused: { reason: "clock" } });
  await visit("/admin", "admin");
  await screen.findByText(/Expiry resumes once they agree/);
  expect(screen.queryByText("Resume expiry")).toBeNull();
});

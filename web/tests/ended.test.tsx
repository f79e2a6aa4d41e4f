import { screen } from "@testing-library/preact";
import { expect, test } from "vitest";
import { answer, fakeServer, visit } from "./site";

fakeServer();

const TIME = "2026-01-01T10:00:00Z";

test.each([
  ["kicked", "The broadcast has ended", 0],
  ["client_left", "The broadcast has ended", 0],
  ["connection_lost", "Connection lost", 1],
])("after %s the overview says: %s", async (reason, heading, warnings) => {
  const broadcast = {
    stream: "hall",
    reason,
    protocol: "rtmp",
    peak_viewers: 3,
    started_at: TIME,
    ended_at: TIME,
  };
  answer("GET /v1/streams/hall/broadcasts", { items: [broadcast] });
  await visit("/streams/hall");
  await screen.findByText(heading);
  expect(document.querySelectorAll(".tag.warn")).toHaveLength(warnings);
});

test.each([
  [0, "Viewers appear here after they leave."],
  [86_400_000, "The list of viewers has been deleted."],
])("%i ms after the end, missing views read: %s", async (age, sentence) => {
  const at = new Date(Date.now() - age).toISOString();
  const broadcast = {
    stream: "hall",
    reason: "connection_lost",
    protocol: "rtmp",
    peak_viewers: 3,
    started_at: at,
    ended_at: at,
  };
  answer("GET /v1/streams/hall/broadcasts", { items: [broadcast] });
  answer("GET /v1/streams/hall/views/summary", { views: 0 });
  await visit("/streams/hall");
  await screen.findByText(sentence);
});

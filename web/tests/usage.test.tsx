import { screen } from "@testing-library/preact";
import { expect, test } from "vitest";
import { daysOf } from "../src/pages/usage/series";
import { answer, fakeServer, visit } from "./site";

fakeServer();

test("a month has its own days, also across a year", () => {
  expect(daysOf(11, new Date("2029-01-31T23:00Z")).at(-1)).toBe("2028-02-29");
});

test("traffic adds up over pages and days, and storage does not", async () => {
  answer("GET /v1/usage", ({ query }) => {
    const isLast = query.has("cursor");
    const day = daysOf(0)[Number(isLast)];
    const items = [
      { day, kind: "hls", bytes: 1.2e9, seconds: 0 },
      { day, kind: "stored", bytes: 5.5e9, seconds: 0 },
    ];
    return { items, next_cursor: isLast ? null : "next" };
  });
  await visit("/admin/usage", "admin");
  expect((await screen.findByText("Traffic")).textContent).toBe("Traffic 2.4 GB");
  expect(screen.getByText("Storage, at most").textContent).toBe("Storage, at most 5.5 GB");
});

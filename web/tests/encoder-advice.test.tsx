import { fireEvent, screen } from "@testing-library/preact";
import { expect, test } from "vitest";
import { fakeServer, visit } from "./site";

fakeServer();

test.each([
  ["OBS (WHIP)", /For events, use RTMP or SRT/],
  ["Phone app", /stops after 30 minutes/],
])("%s has a warning that the default recipe lacks", async (name, warning) => {
  await visit("/streams/cam1/encoder", "admin");
  const recipe = await screen.findByRole("radio", { name });
  expect(screen.queryByText(warning)).toBeNull();
  fireEvent.click(recipe);
  await screen.findByText(warning);
});

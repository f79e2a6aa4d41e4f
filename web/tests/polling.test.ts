import { renderHook } from "@testing-library/preact";
import { afterEach, expect, test, vi } from "vitest";
import { usePolling } from "../src/play/polling";

afterEach(() => vi.useRealTimers());

test.each([
  [1, "stalled", 1],
  [1_000, "stalled", 400],
  [1, "disconnected", 4],
  [1_000, "disconnected", 400],
])("in 4 s, %i %s viewers poll %i times", (viewers, state, polls) => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const refresh = vi.fn();
  const random = vi.spyOn(Math, "random");
  for (let viewer = 0; viewer < viewers; viewer++) {
    random.mockReturnValue((viewer + 0.5) / viewers);
    renderHook(() => usePolling(true, state === "stalled", refresh, viewers));
  }
  vi.advanceTimersByTime(4_000);
  expect(refresh).toHaveBeenCalledTimes(polls);
});

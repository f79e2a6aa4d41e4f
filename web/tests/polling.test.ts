import { renderHook } from "@testing-library/preact";
import { afterEach, expect, test, vi } from "vitest";
import { usePolling } from "../src/play/polling";

afterEach(() => vi.useRealTimers());

test.each([
  [1, 4],
  [1_000, 400],
])("in a stall of 4 s, %i viewers poll %i times", (viewers, polls) => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const [refresh, random] = [vi.fn(), vi.spyOn(Math, "random")];
  for (let viewer = 0; viewer < viewers; viewer++) {
    random.mockReturnValue((viewer + 0.5) / viewers);
    renderHook(() => usePolling(true, true, refresh, viewers));
  }
  vi.advanceTimersByTime(4_000);
  expect(refresh).toHaveBeenCalledTimes(polls);
});

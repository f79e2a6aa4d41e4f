import type Hls from "hls.js/light";
import { expect, onTestFinished, test, vi } from "vitest";
import { liveController, recordingController } from "../src/play/long-gop";

const before = { sn: 4, end: 10.8 };
const previous = { sn: 5, end: 13.2 };
const open = { sn: 6, end: 13.4 };

/** What hls.js does while the buffer ends inside the segment that it loaded last, and no part is independent. */
class Stuck {
  config = { maxFragLookUpTolerance: 0.25 };
  loadingParts = true;
  fragPrevious = previous;
  getNextFragment(_position: number, _playlist: unknown): unknown {
    return previous;
  }
  getNextPart(_parts: unknown, _segment: unknown, _position: number): number {
    return -1;
  }
}

const library = { DefaultConfig: { streamController: Stuck } } as unknown as typeof Hls;
const controller = new (liveController(library) as unknown as typeof Stuck)();

const playlist = (loaded: boolean, isBegun = true) => ({
  startSN: 4,
  endSN: 5,
  fragments: [before, previous],
  fragmentHint: open,
  partList: [
    { fragment: previous, index: 10, loaded: isBegun },
    { fragment: previous, index: 11, loaded },
    { fragment: open, index: 0, loaded: false },
  ],
});

test("loading moves on when B-frames leave the buffer just short of a segment's end", () => {
  expect(controller.getNextFragment(13.145, playlist(true))).toBe(open);
  expect(controller.getNextFragment(12.99, playlist(false))).toBe(previous);
});

test("loading moves on after a segment that came whole while its parts are listed", () => {
  expect(controller.getNextFragment(13.145, playlist(false, false))).toBe(open);
});

test.each([
  ["init-a.mp4?v=2", "init-a.mp4?v=1"],
  ["init-b.mp4?v=2", "init-b.mp4?v=2"],
])("a recording's segment with %s is appended after %s", (listed, used) => {
  const next = { sn: 6, initSegment: { url: listed } };
  class Sequential {
    fragPrevious = { sn: 5, initSegment: { url: "init-a.mp4?v=1", data: new Uint8Array(1) } };
    getNextFragment(_position: number, _playlist: unknown) {
      return next;
    }
  }
  const Controller = recordingController({ DefaultConfig: { streamController: Sequential } } as unknown as typeof Hls);
  const chosen = new (Controller as unknown as typeof Sequential)().getNextFragment(0, {
    startSN: 6,
    fragments: [next],
  });
  expect(chosen.initSegment.url).toBe(used);
});

test.each([
  [true, [9]],
  [false, []],
])("a seek goes on as soon as its probe answers, if loading is %s", async (isLoading, loaded) => {
  const fetching = vi.spyOn(globalThis, "fetch").mockResolvedValue(new Response(new ArrayBuffer(0)));
  onTestFinished(() => fetching.mockRestore());
  const wanted = { sn: 9, url: "9.m4s", initSegment: { url: "init.mp4" } };
  const recording = { startSN: 9, fragments: [wanted] };
  const chosen: number[] = [];
  class Seeking {
    getNextFragment(_position: number, _playlist: unknown) {
      return wanted;
    }
    hasInterval = vi.fn(() => isLoading);
    tick() {
      chosen.push(this.getNextFragment(18, recording).sn);
    }
  }
  const Controller = recordingController({ DefaultConfig: { streamController: Seeking } } as unknown as typeof Hls);
  const seeking = new (Controller as unknown as typeof Seeking)();
  expect(seeking.getNextFragment(18, recording)).toBeNull();
  await vi.waitFor(() => expect(seeking.hasInterval).toHaveBeenCalled());
  expect(chosen).toEqual(loaded);
});

test("parts follow a whole segment without waiting for a keyframe", () => {
  const { partList } = playlist(false);
  expect(controller.getNextPart(partList, open, 13.2)).toBe(2);
  expect(controller.getNextPart(partList, before, 9)).toBe(-1);
});

test("the oldest segment with parts is loaded whole, unless it is open", () => {
  const part = (fragment: unknown, index: number) => ({ fragment, index, loaded: false });
  const complete = { ...open, url: "6.m4s" };
  expect(controller.getNextPart([part(complete, 0), part(complete, 1)], complete, 13.2)).toBe(-1);
  expect(controller.getNextPart([part(open, 0)], open, 13.2)).toBe(0);
  expect(controller.getNextPart([part(previous, 11), part(complete, 0)], complete, 13.2)).toBe(1);
});

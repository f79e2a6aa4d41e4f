import { expect, test } from "vitest";
import { centred, frameSize, inCorner } from "../src/pages/live/layout";

const FRAME = frameSize(720);

test.each([
  [1920, 1080, { x: 0, y: 0, width: 1280, height: 720 }],
  [961, 720, { x: 159, y: 0, width: 961, height: 720 }],
  [2560, 720, { x: 0, y: 180, width: 1280, height: 360 }],
])("a screen of %i × %i is shown whole, on whole pixels", (width, height, box) => {
  expect(centred({ width, height }, FRAME)).toEqual(box);
});

test.each([
  [1280, 720, { x: 944, y: 524, width: 320, height: 180 }],
  [480, 640, { x: 1129, y: 524, width: 135, height: 180 }],
])("a camera of %i × %i keeps its shape in the corner", (width, height, box) => {
  expect(inCorner({ width, height }, FRAME)).toEqual(box);
});

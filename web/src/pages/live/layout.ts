/** The studio's layouts: which sources each one needs, and where it puts them. */

/** `corner` is the screen with the camera in a corner. */
export const LAYOUTS = ["camera", "screen", "corner"] as const;
export type Layout = (typeof LAYOUTS)[number];

/** A source can be on although the layout does not show it, so that switching back needs no browser prompt. */
export interface Scene {
  layout: Layout;
  cameraOn: boolean;
  screenOn: boolean;
}

/** Turns on what `layout` needs, and turns off nothing of `current`. */
export function sceneFor(layout: Layout, current?: Scene): Scene {
  return {
    layout,
    cameraOn: layout !== "screen" || Boolean(current?.cameraOn),
    screenOn: layout !== "camera" || Boolean(current?.screenOn),
  };
}

/** The scene after a source has ended. With neither left the picture is black: a camera never turns on unasked. */
export function remainingScene(layout: Layout, sources: Omit<Scene, "layout">): Scene {
  if (!sources.cameraOn) return { ...sources, layout: "screen" };
  return { ...sources, layout: sources.screenOn ? layout : "camera" };
}

/** In pixels. */
export interface Size {
  width: number;
  height: number;
}

export interface Box extends Size {
  x: number;
  y: number;
}

export const FRAME_RATE = 30;
export const ASPECT_RATIO = 16 / 9;
/** Of the frame's width and height. */
const CORNER_SHARE = 1 / 4;
/** Of the frame's height. */
const CORNER_MARGIN = 1 / 45;

/** Independent of the shared window, because each change of size is a discontinuity in HLS. */
export const frameSize = (height: number): Size => ({ width: Math.round(height * ASPECT_RATIO), height });

function scaleToFit(source: Size, frame: Size, share: number): Size {
  const scale = share * Math.min(frame.width / source.width, frame.height / source.height);
  return { width: Math.round(source.width * scale), height: Math.round(source.height * scale) };
}

/** All of `source`, as large as possible. It is on whole pixels, because half a pixel blurs text. */
export function centred(source: Size, frame: Size): Box {
  const { width, height } = scaleToFit(source, frame, 1);
  return { x: Math.floor((frame.width - width) / 2), y: Math.floor((frame.height - height) / 2), width, height };
}

/** All of `source`, at the bottom right. */
export function inCorner(source: Size, frame: Size): Box {
  const { width, height } = scaleToFit(source, frame, CORNER_SHARE);
  const margin = Math.round(frame.height * CORNER_MARGIN);
  return { x: frame.width - width - margin, y: frame.height - height - margin, width, height };
}

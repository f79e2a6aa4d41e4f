/** Arranges the wall's tiles so that they fill the window. Lengths are in pixels. */
import type { RefObject } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

/** These agree with `cameras.css`. */
const GAP = 8;
const CAPTION_HEIGHT = 30;
const BOTTOM_MARGIN = 16;
const ASPECT_RATIO = 16 / 9;
/** A smaller picture shows too little, so the wall scrolls instead. */
const PICTURE_WIDTH_MIN = 150;

interface Space {
  width: number;
  height: number;
}
interface Grid {
  columns: number;
  rowHeight: number;
}

const share = (length: number, parts: number): number => (length - GAP * (parts - 1)) / parts;

/** The grid with the largest pictures. */
export function fitTiles(count: number, { width, height }: Space): Grid {
  const columnsMax = Math.max(1, Math.min(count, Math.floor((width + GAP) / (PICTURE_WIDTH_MIN + GAP))));
  let best = { columns: columnsMax, rowHeight: share(width, columnsMax) / ASPECT_RATIO + CAPTION_HEIGHT };
  let widest = PICTURE_WIDTH_MIN;
  for (let columns = 1; columns <= columnsMax; columns++) {
    const tileWidth = share(width, columns);
    const rowHeight = Math.min(tileWidth, share(height, Math.ceil(count / columns)));
    const pictureWidth = Math.min(tileWidth, (rowHeight - CAPTION_HEIGHT) * ASPECT_RATIO);
    if (pictureWidth <= widest) continue;
    widest = pictureWidth;
    best = { columns, rowHeight };
  }
  return { ...best, rowHeight: Math.floor(best.rowHeight) };
}

/** The space from the top of an element to the bottom of the window. */
export function useSpace(element: RefObject<HTMLElement | null>): Space {
  const [space, setSpace] = useState({ width: 0, height: 0 });
  useLayoutEffect(() => {
    const measure = (): void => {
      if (!element.current) return;
      const { top, width } = element.current.getBoundingClientRect();
      const above = document.fullscreenElement ? 0 : top + scrollY;
      setSpace({ width, height: innerHeight - above - BOTTOM_MARGIN });
    };
    measure();
    // A notice above the wall moves it. Resizing within the observer's own callback is an error.
    const observer = new ResizeObserver(() => requestAnimationFrame(measure));
    observer.observe(document.body);
    const events = ["resize", "fullscreenchange"];
    for (const event of events) addEventListener(event, measure);
    return () => {
      observer.disconnect();
      for (const event of events) removeEventListener(event, measure);
    };
  }, []);
  return space;
}

import type { RefObject } from "preact";
import { useEffect, useState } from "preact/hooks";

/** An element that is in the viewport for less than this loads nothing. */
const SETTLE_MS = 200;

/** Whether the element is in the viewport of a visible tab. */
export function useVisible(element: RefObject<Element | null>): boolean {
  const [isVisible, setVisible] = useState(false);
  useEffect(() => {
    let intersects = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const update = (): void => setVisible(intersects && !document.hidden);
    const observer = new IntersectionObserver((entries) => {
      intersects = entries.at(-1)?.isIntersecting ?? false;
      clearTimeout(timer);
      timer = setTimeout(update, SETTLE_MS);
    });
    if (element.current) observer.observe(element.current);
    document.addEventListener("visibilitychange", update);
    return () => {
      observer.disconnect();
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", update);
    };
  }, []);
  return isVisible;
}

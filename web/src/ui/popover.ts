/** A popover that closes on an outside click or Escape. */
import type { RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

export function usePopover(): { root: RefObject<HTMLDivElement | null>; open: boolean; set: (open: boolean) => void } {
  const [open, set] = useState(false);
  const root = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (!open) return;
    const outside = (event: Event) => {
      if (event instanceof KeyboardEvent && event.key !== "Escape") return;
      if (event instanceof MouseEvent && root.current && event.composedPath().includes(root.current)) return;
      set(false);
    };
    document.addEventListener("click", outside);
    document.addEventListener("keydown", outside);
    return () => {
      document.removeEventListener("click", outside);
      document.removeEventListener("keydown", outside);
    };
  }, [open]);
  return { root, open, set };
}

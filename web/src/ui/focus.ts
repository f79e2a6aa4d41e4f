/**
 * Remembers the focused element. The result gives the focus back after the next render, if it was lost because the element was disabled or
 * removed. The nearest surviving ancestor stands in for a removed one.
 */
export function rememberFocus(): () => void {
  const path: HTMLElement[] = [];
  for (let at = document.activeElement; at instanceof HTMLElement && at !== document.body; at = at.parentElement)
    path.push(at);
  const restore = (): void => {
    const target = path.find((element) => element.isConnected && !element.matches(":disabled"));
    if (!target || document.activeElement !== document.body) return;
    if (target.tabIndex < 0) target.tabIndex = -1;
    target.focus({ preventScroll: true });
  };
  return () => void setTimeout(restore);
}

/** The shadow root's style sheets. Constructed sheets need no exception in the page's content security policy. */
import base from "../styles/base.css?inline";
import element from "../styles/element.css?inline";
import parts from "../styles/parts.css?inline";
import player from "../styles/player.css?inline";
import tokens from "../styles/tokens.css?inline";

/** `rem` would follow the page's root font size, which many sites shrink. */
const REM_PX = 16;

let shared: CSSStyleSheet | undefined;

function sheet(css: string): CSSStyleSheet {
  const result = new CSSStyleSheet();
  result.replaceSync(css.replace(/(\d*\.?\d+)rem\b/g, (_, count) => `${count * REM_PX}px`));
  return result;
}

/** The attributes `width` and `height` are in pixels, and yield to the page's CSS, as on `<video>`. */
export function styleSheets(host: Element): CSSStyleSheet[] {
  shared ??= sheet(tokens + base + parts + player + element);
  const size = ["width", "height"].map((name) => {
    const value = host.getAttribute(name) ?? "";
    return /^\d+$/.test(value) ? `${name}:${value}px;` : "";
  });
  return [shared, sheet(`:host{${size.join("")}}`)];
}

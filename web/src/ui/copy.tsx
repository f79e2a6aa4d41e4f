import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { copyTexts } from "../text/copy";
import { Icon } from "./icons";

/** Its length is fixed, so it reveals nothing about the secret. */
const MASK = "•".repeat(16);

/** A value with a copy button. */
export function Copy({
  label,
  value,
  secret = false,
  block = false,
  mask = [],
  once = false,
  onCopied,
}: {
  label: string;
  value: string;
  secret?: boolean;
  /** Several lines. */
  block?: boolean;
  /** Parts of `value` that are hidden until the user asks to see them. Copying includes them. */
  mask?: (string | undefined)[];
  /** The value cannot be shown again, so it is scrolled into view. */
  once?: boolean;
  onCopied?: () => void;
}): JSX.Element {
  const [taken, setTaken] = useState<"" | "taken" | "failed">("");
  // Holds the value, so that the next one starts masked.
  const [revealed, setRevealed] = useState<string>();
  const isRevealed = revealed === value;
  const masked = mask.reduce<string>((text, part) => (part ? text.replaceAll(part, MASK) : text), value);
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (once) box.current?.scrollIntoView({ block: "center" });
  }, [once, value]);
  const take = async () => {
    setTaken(
      await put(value).then(
        () => {
          onCopied?.();
          return "taken" as const;
        },
        () => {
          // The user has to select it by hand.
          setRevealed(value);
          return "failed" as const;
        },
      ),
    );
    setTimeout(() => setTaken(""), 2000);
  };
  const code = <code class={secret ? "secret" : undefined}>{isRevealed ? value : masked}</code>;
  return (
    <div ref={box} class={block ? "copy block" : "copy"}>
      <span class="label">{label}</span>
      <div class="copy-row">
        {/* A long line scrolls, so it must be focusable for keyboard users. */}
        {block ? (
          // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls
          <pre tabIndex={0}>{code}</pre>
        ) : (
          code
        )}
        {masked !== value && (
          <button
            type="button"
            class="small quiet"
            aria-label={isRevealed ? copyTexts.hideWhat(label) : copyTexts.showWhat(label)}
            onClick={() => setRevealed(isRevealed ? undefined : value)}
          >
            {isRevealed ? copyTexts.hide : copyTexts.show}
          </button>
        )}
        <button type="button" class="small quiet" onClick={() => void take()} aria-label={copyTexts.what(label)}>
          <Icon name={taken === "taken" ? "check" : "copy"} />
          <span aria-live="polite">
            {taken === "taken" ? copyTexts.copied : taken === "failed" ? copyTexts.failed : copyTexts.copy}
          </span>
        </button>
      </div>
    </div>
  );
}

/** The Clipboard API needs HTTPS or localhost. Elsewhere this falls back to the legacy method. */
async function put(text: string): Promise<void> {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const area = document.createElement("textarea");
  area.value = text;
  document.body.append(area);
  area.select();
  const done = document.execCommand("copy");
  area.remove();
  if (!done) throw new Error("not copied");
}

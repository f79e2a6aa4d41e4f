/** Displays errors, with an explanation and a remedy. */
import type { ComponentChildren, JSX } from "preact";
import { Problem } from "../../rtc/src/problem";
import { common, knownProblems } from "../text/common";
import { Icon } from "./icons";

/** An error message. `again` adds a retry button, and children are further actions. */
export function Refusal({
  problem,
  again,
  children,
}: {
  problem: unknown;
  again?: (() => void) | undefined;
  children?: ComponentChildren;
}): JSX.Element | null {
  if (problem === undefined || problem === null) return null;
  const advice = adviceFor(problem);
  return (
    <div class="notice bad" role="alert" data-code={problem instanceof Problem ? problem.code : "unknown"}>
      <Icon name="alert" />
      <div>
        <p>{words(problem)}</p>
        {advice !== undefined && <p class="soft">{advice}</p>}
        {children}
        {again && (
          <button type="button" class="small" onClick={again}>
            {common.tryAgain}
          </button>
        )}
      </div>
    </div>
  );
}

/** A notice other than a failed request. */
export function Note({
  children,
  tone = "info",
}: {
  children: ComponentChildren;
  tone?: "info" | "warn" | "good" | "bad";
}): JSX.Element {
  return (
    <div class={`notice ${tone}`} role="status">
      <Icon name={tone === "good" ? "check" : tone === "bad" ? "alert" : "info"} />
      <div>{children}</div>
    </div>
  );
}

/**
 * An error's message, translated if it is known. The services' own messages are readable too, but start in lower case
 * because they are also logged.
 */
export function words(problem: unknown): string {
  if (problem instanceof Problem) {
    // A proxy's error page has no Keystone error code.
    const translated = problem.code.startsWith("http-") ? common.unavailable : knownProblems()[problem.code];
    if (translated) return translated;
  }
  const text = problem instanceof Error ? problem.message : String(problem);
  const start = text.charAt(0).toUpperCase() + text.slice(1);
  return /[.!?]$/.test(start) ? start : `${start}.`;
}

/** 403 errors that are unrelated to ownership. */
const SELF_EXPLANATORY: readonly string[] = [
  "site-not-allowed",
  "ended-on-purpose",
  "wrong-password",
  "account-disabled",
  "reset-invalid",
  "link-invalid",
  "registration-closed",
  "sources-restricted",
  "wrong-code",
];

/** A remedy, if the message does not include one. */
export function adviceFor(problem: unknown): string | undefined {
  const { advice } = common;
  if (!(problem instanceof Problem)) return advice.reload;
  const { status, code, retryAfter } = problem;
  const again = advice.again(retryAfter && Math.ceil(retryAfter));
  if (status === 0) return code === "network" ? advice.network : undefined;
  if (status === 429) return again;
  if (SELF_EXPLANATORY.includes(code)) return undefined;
  if (status === 403) return advice.owner;
  if (code === "internal") return advice.internal;
  if (status === 502 || status === 503 || status === 504) return `${again} ${advice.keepsPlaying}`;
  if (status === 404) return advice.gone;
  return undefined;
}

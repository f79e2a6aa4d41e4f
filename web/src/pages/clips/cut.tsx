/** Shows the actual bounds of a trim or clip. An edge that cannot re-encode at a bound moves it inwards. */
import type { JSX } from "preact";
import { Problem } from "../../../rtc/src/problem";
import { previewToken } from "../../api/recordings";
import { LIVE_BASE } from "../../config";
import { getText } from "../../play/recorded";
import { withToken } from "../../play/urls";
import { cutTexts as text } from "../../text/cut";
import { number } from "../../text/language";
import { Note, Refusal } from "../../ui/notice";
import { position } from "../../ui/time";

/** The body of `cut.json`: offsets for a recording, and Unix times for the timeline. */
export interface Cut {
  from_ms: number;
  to_ms: number;
  /** False if the edge has moved a bound inwards, so that frames would be missing. */
  exact: boolean;
}

/** `source` is a recording's id, or `timeline`. Only a preview token covers everything that a manager can share. */
export async function getCut(stream: string, source: string, query: Record<string, string>): Promise<Cut> {
  const url = `${LIVE_BASE}/${stream}/${source}/cut.json?${new URLSearchParams(query)}`;
  return JSON.parse(await getText(withToken(url, await previewToken(stream))));
}

/** `1:05.3`, because a cut can move by less than a second. */
export function precisePosition(seconds: number): string {
  const tenths = Math.round(seconds * 10);
  return position(tenths / 10) + number((tenths % 10) / 10, 1).slice(1);
}

/** `label` formats a time in seconds. */
export function RealCut({ cut, label }: { cut: Cut; label: (seconds: number) => string }): JSX.Element {
  return (
    <Note tone="warn">
      <p>
        <strong>{text.real(label(cut.from_ms / 1000), label(cut.to_ms / 1000))}</strong>
      </p>
      <p>{text.why}</p>
    </Note>
  );
}

export function CutRefusal({ problem, again }: { problem: unknown; again?: () => void }): JSX.Element {
  if (problem instanceof Problem && problem.code === "range-empty") return <Note tone="bad">{text.empty}</Note>;
  return <Refusal problem={problem} again={again} />;
}

import type { ComponentChildren, JSX } from "preact";
import { useEffect, useId, useRef } from "preact/hooks";
import { common } from "../text/common";
import { rememberFocus } from "./focus";
import { Refusal } from "./notice";
import { useWork, type Work } from "./work";

/** A modal dialog. Browsers do not return the focus when one is removed while open, so this does. */
export function Dialog({
  title,
  onClose,
  mayClose = () => true,
  children,
}: {
  title: string;
  onClose: () => void;
  /** Returns whether Escape may close the dialog. */
  mayClose?: () => boolean;
  children: ComponentChildren;
}): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  useEffect(() => {
    const element = dialog.current;
    const restoreFocus = rememberFocus();
    if (element && !element.open) element.showModal();
    return () => {
      element?.close();
      restoreFocus();
    };
  }, []);
  const cancel = (event: Event) => (mayClose() ? onClose() : event.preventDefault());
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={onClose} onCancel={cancel}>
      <h2 id={id}>{title}</h2>
      {children}
    </dialog>
  );
}

/** A form's footer, with its error and buttons. */
export function FormEnd({
  work: { busy, problem },
  verb,
  onClose,
}: {
  work: Work;
  verb: string;
  onClose?: (() => void) | undefined;
}): JSX.Element {
  return (
    <div class="actions end">
      <Refusal problem={problem} />
      {onClose && (
        <button type="button" onClick={onClose}>
          {common.cancel}
        </button>
      )}
      <button type="submit" class="primary" disabled={busy}>
        {busy ? common.oneMoment : verb}
      </button>
    </div>
  );
}

/** Confirms and runs an irreversible action, and shows any error. */
export function Confirm({
  title,
  children,
  verb,
  tone = "danger",
  act,
  onClose,
}: {
  title: string;
  children: ComponentChildren;
  verb: string;
  tone?: "danger" | "primary";
  act: () => Promise<unknown>;
  onClose: () => void;
}): JSX.Element {
  const { busy, problem, run } = useWork();
  const go = async () => {
    if (await run(act)) onClose();
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <div class="stack">{children}</div>
      <Refusal problem={problem} />
      <div class="actions end">
        <button type="button" onClick={onClose} disabled={busy}>
          {common.cancel}
        </button>
        <button type="button" class={tone} onClick={() => void go()} disabled={busy}>
          {busy ? common.oneMoment : verb}
        </button>
      </div>
    </Dialog>
  );
}

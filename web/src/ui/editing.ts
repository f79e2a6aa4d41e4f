/** Tells what the user has changed in a form, so that saving it does not undo what others have changed meanwhile. */
import type { RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { rememberFocus } from "./focus";

export interface Editing<Stored, Values> {
  form: RefObject<HTMLFormElement | null>;
  /** What the fields start from. Only `load` replaces it. */
  loaded: Stored;
  /** The `key` of the fields, which start again with each `load`. */
  loads: number;
  load: (stored: Stored) => void;
  /** The values that differ from those at the last load, or `undefined` if none does. */
  changes: () => Partial<Values> | undefined;
}

export const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);

function difference<Values extends object>(before: Values, after: Values): Partial<Values> | undefined {
  const names = Object.keys({ ...before, ...after }) as (keyof Values)[];
  const entries = names.filter((name) => !isSame(before[name], after[name])).map((name) => [name, after[name]]);
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}

/** `read` also reads the untouched form, so a value that its field rounds or omits does not count as changed. */
export function useEditing<Stored, Values extends object>(
  initial: Stored,
  read: (form: HTMLFormElement, loaded: Stored) => Values,
): Editing<Stored, Values> {
  const form = useRef<HTMLFormElement>(null);
  const [{ loaded, loads }, setState] = useState({ loaded: initial, loads: 0 });
  const untouched = useRef<Values | undefined>(undefined);
  const focusedName = useRef<string | null | undefined>(undefined);
  useLayoutEffect(() => {
    if (!form.current) return;
    untouched.current = read(form.current, loaded);
    const field = focusedName.current && form.current.elements.namedItem(focusedName.current);
    if (field instanceof HTMLElement) field.focus({ preventScroll: true });
  }, [loads]);
  const load = (stored: Stored): void => {
    focusedName.current = document.activeElement?.getAttribute("name");
    rememberFocus()();
    setState((state) => ({ loaded: stored, loads: state.loads + 1 }));
  };
  const changes = (): Partial<Values> | undefined => {
    if (!form.current || !untouched.current) throw new Error("the form is not rendered");
    return difference(untouched.current, read(form.current, loaded));
  };
  return { form, loaded, loads, load, changes };
}

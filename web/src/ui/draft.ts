/** Keeps a form's unsaved edits for this browser tab, across navigation and reloads. Not for forms with secrets. */
import type { RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { tabStore } from "./storage";

/** Only edited fields, so that a colleague's changes to the others are not undone. */
type Edits = Record<string, string | boolean>;

const storageKey = (key: string): string => `keystone.draft.${key}`;
const idOf = ({ type, name, value }: HTMLInputElement): string => (type === "checkbox" ? `${name} ${value}` : name);
const read = (key: string): Edits => JSON.parse(tabStore.getItem(storageKey(key)) ?? "{}");

export const hasDraft = (key: string): boolean => tabStore.getItem(storageKey(key)) !== null;

interface Draft {
  form: RefObject<HTMLFormElement | null>;
  dirty: boolean;
  onInput: (event: Event) => void;
  clear: () => void;
}

export function useDraft(key: string): Draft {
  const form = useRef<HTMLFormElement>(null);
  const [dirty, setDirty] = useState(() => hasDraft(key));
  useEffect(() => {
    if (form.current) void restore(form.current, read(key));
  }, [key]);
  const onInput = ({ target }: Event): void => {
    const field = target as HTMLInputElement;
    if (!field.name || field.type === "file") return;
    const edits = { ...read(key), [idOf(field)]: field.type === "checkbox" ? field.checked : field.value };
    tabStore.setItem(storageKey(key), JSON.stringify(edits));
    setDirty(true);
  };
  const clear = (): void => {
    tabStore.removeItem(storageKey(key));
    setDirty(false);
  };
  return { form, dirty, onInput, clear };
}

/** Repeats the edits as events, in their order, because one may reveal the field of the next. */
async function restore(form: HTMLFormElement, edits: Edits): Promise<void> {
  for (const [id, value] of Object.entries(edits)) {
    const fields = [...form.elements] as HTMLInputElement[];
    const field = fields.find((each) => idOf(each) === id && (each.type !== "radio" || each.value === value));
    if (field?.type === "checkbox" || field?.type === "radio") {
      if (field.checked !== (value !== false)) field.click();
    } else if (field) {
      field.value = String(value);
      for (const type of ["input", "change"]) field.dispatchEvent(new Event(type, { bubbles: true }));
    }
    // Preact renders in a microtask.
    await Promise.resolve();
  }
}

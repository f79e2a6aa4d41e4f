/** Keeps a form's unsaved edits for this browser tab, across navigation and reloads. Not for forms with secrets. */
import { useEffect, useState } from "preact/hooks";
import type { Editing } from "./editing";
import { tabStore } from "./storage";

/** Only edited fields are kept, so that a colleague's changes to the others are not undone. */
export interface Edit {
  id: string;
  name: string;
  value: string | boolean;
  /** The version of the stored values when the field was first edited. */
  version: string | null | undefined;
}

const storageKey = (key: string): string => `keystone.edits.${key}`;
const idOf = ({ type, name, value }: HTMLInputElement): string => (type === "checkbox" ? `${name} ${value}` : name);
const read = (key: string): Edit[] => JSON.parse(tabStore.getItem(storageKey(key)) ?? "[]");

export const hasDraft = (key: string): boolean => tabStore.getItem(storageKey(key)) !== null;

export interface Draft {
  dirty: boolean;
  edits: () => Edit[];
  onInput: (event: Event) => void;
  drop: (isDropped: (edit: Edit) => boolean) => void;
}

/** Repeats the edits after each load of the form. `version` is that of the loaded values. */
export function useDraft(
  key: string,
  { form, loads }: Pick<Editing<unknown, unknown>, "form" | "loads">,
  version: Edit["version"],
): Draft {
  const [dirty, setDirty] = useState(() => hasDraft(key));
  useEffect(() => {
    if (form.current) void restore(form.current, read(key));
  }, [key, loads]);
  const write = (edits: Edit[]): void => {
    if (edits.length > 0) tabStore.setItem(storageKey(key), JSON.stringify(edits));
    else tabStore.removeItem(storageKey(key));
    setDirty(edits.length > 0);
  };
  const onInput = ({ target }: Event): void => {
    const field = target as HTMLInputElement;
    if (!field.name || field.type === "file") return;
    const value = field.type === "checkbox" ? field.checked : field.value;
    const edits = read(key);
    const earlier = edits.find(({ id }) => id === idOf(field));
    if (earlier) earlier.value = value;
    else edits.push({ id: idOf(field), name: field.name, value, version });
    write(edits);
  };
  const drop: Draft["drop"] = (isDropped) => write(read(key).filter((edit) => !isDropped(edit)));
  return { dirty, edits: () => read(key), onInput, drop };
}

/** Repeats the edits as events, in their order, because one may reveal the field of the next. */
async function restore(form: HTMLFormElement, edits: Edit[]): Promise<void> {
  for (const { id, value } of edits) {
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

/** A paginated, searchable and sortable table. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { common } from "../text/common";
import { locale } from "../text/language";
import { Refusal } from "./notice";
import { More, Scroll, Waiting } from "./parts";

export interface Pages<T> {
  data: { pages: { items: T[] }[] } | undefined;
  error: unknown;
  refetch: () => unknown;
  hasNextPage: boolean;
  isFetchingNextPage: boolean;
  fetchNextPage: () => unknown;
}

/** Wraps a list that is already loaded. */
export const loaded = <T,>(items: T[]): Pages<T> => ({
  data: { pages: [{ items }] },
  error: null,
  refetch: () => undefined,
  hasNextPage: false,
  isFetchingNextPage: false,
  fetchNextPage: () => undefined,
});

/** The cell renderer of each column. */
export type Columns<T, Column extends string = string> = Record<Column, (item: T) => ComponentChildren>;
/** The sort key of each column. The first click sorts in ascending order. */
export type Sorts<T, Column extends string = string> = Partial<Record<Column, (item: T) => string | number>>;

/** The items that match all search words, sorted by the selected column. */
export function arrange<T>(
  items: readonly T[],
  words: string,
  textOf: ((item: T) => string) | undefined,
  by: ((item: T) => string | number) | undefined,
  down: boolean,
): T[] {
  const wanted = words.toLocaleLowerCase(locale()).split(/\s+/).filter(Boolean);
  const found = items.filter((item) => {
    const text = textOf?.(item).toLocaleLowerCase(locale()) ?? "";
    return wanted.every((word) => text.includes(word));
  });
  if (!by) return found;
  const names = new Intl.Collator(locale(), { numeric: true });
  const compare = (a: string | number, b: string | number) =>
    typeof a === "number" && typeof b === "number" ? a - b : names.compare(String(a), String(b));
  return found.sort((a, b) => compare(by(a), by(b)) * (down ? -1 : 1));
}

export function Listing<T extends { id: string | number }, Column extends string>({
  label,
  text,
  query,
  columns,
  textOf,
  sorts = {},
  sortedBy,
  empty,
}: {
  /** The table's accessible name. */
  label: string;
  text: { loading: string; heads: Record<NoInfer<Column>, string> };
  query: Pages<T>;
  columns: Columns<T, Column>;
  /** An item's searchable text. Without it, there is no search field. */
  textOf?: (item: T) => string;
  sorts?: Sorts<T, NoInfer<Column>>;
  /** The initial sort column, in descending order. */
  sortedBy?: NoInfer<Column>;
  empty?: JSX.Element;
}): JSX.Element {
  const [words, setWords] = useState("");
  const [sort, setSort] = useState<{ by: Column | undefined; down: boolean }>({ by: sortedBy, down: true });
  // Only the whole list can be searched and sorted.
  const whole = words !== "" || sort.by !== undefined;
  useEffect(() => {
    if (whole && query.hasNextPage && !query.isFetchingNextPage && !query.error) query.fetchNextPage();
  }, [whole, query.hasNextPage, query.isFetchingNextPage, query.error]);
  if (query.data === undefined)
    return query.error ? (
      <Refusal problem={query.error} again={() => void query.refetch()} />
    ) : (
      <Waiting what={text.loading} />
    );
  const items = query.data.pages.flatMap((page) => page.items);
  if (items.length === 0 && empty) return empty;
  const names = Object.keys(columns) as Column[];
  const head = (name: Column) =>
    sorts[name] ? (
      <button type="button" class="sort" onClick={() => setSort({ by: name, down: sort.by === name && !sort.down })}>
        {text.heads[name]}
        <span aria-hidden="true">{sort.by === name ? (sort.down ? "▾" : "▴") : ""}</span>
      </button>
    ) : (
      text.heads[name]
    );
  const found = arrange(items, words, textOf, sort.by && sorts[sort.by], sort.down);
  return (
    <div class="stack">
      {textOf && (
        <label class="inline">
          {common.search}
          <input type="search" value={words} onInput={({ currentTarget }) => setWords(currentTarget.value)} />
        </label>
      )}
      <Scroll label={label} panel>
        <table>
          <thead>
            <tr>
              {names.map((name) => (
                <th key={name} aria-sort={sort.by === name ? (sort.down ? "descending" : "ascending") : undefined}>
                  {head(name)}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {found.map((item) => (
              <tr key={item.id}>
                {names.map((name) => (
                  <td key={name} data-label={text.heads[name]}>
                    {columns[name](item)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
      {found.length === 0 && <p class="soft">{common.noMatch}</p>}
      <More query={query} />
    </div>
  );
}

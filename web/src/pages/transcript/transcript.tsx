/** A recording's captions as a searchable list that follows playback, and seeks on a click. */
import type { JSX } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Recording } from "../../api/schema";
import { preferredLanguage } from "../../play/caption-menu";
import { languageName } from "../../play/language-name";
import type { Caption } from "../../play/recorded-captions";
import { transcript as text } from "../../text/transcript";
import { Refusal } from "../../ui/notice";
import { position } from "../../ui/time";
import { useCaptionList } from "./query";
import { type Line, search } from "./search";
import "../../styles/transcript.css";

/** Lines that are rendered at once. A day's recording has tens of thousands. */
const PAGE_LINES = 500;
/** The list does not follow playback for this long after the viewer has touched it. */
const FOLLOW_DELAY_MS = 10_000;

interface Props {
  recording: Recording;
  /** The recordings that continue it. */
  later?: Recording[];
  /** In seconds. */
  playhead: number;
  onSeek: (position: number) => void;
}

export function Transcript({ recording, later, playhead, onSeek }: Props): JSX.Element | null {
  const [chosen, choose] = useState<string>();
  const [query, setQuery] = useState("");
  const first = useCaptionList(recording, undefined, later).data;
  const languages = first?.languages.map(({ language }) => language) ?? [];
  const language = preferredLanguage(languages, chosen);
  const { data, error, refetch } = useCaptionList(
    recording,
    language === first?.language ? undefined : language,
    later,
  );
  const { lines, matches } = useMemo(() => search(data?.captions ?? [], query), [data, query]);
  if (!language && !error) return null;
  const current = data?.captions.findLast(({ start_ms }) => start_ms <= Math.round(1000 * playhead));
  const isSearching = query.trim() !== "";
  return (
    <section class="panel transcript" aria-label={text.title}>
      <header>
        <h2>{text.title}</h2>
        {languages.length > 1 && (
          <select
            aria-label={text.language}
            value={language}
            onInput={({ currentTarget }) => choose(currentTarget.value)}
          >
            {languages.map((tag) => (
              <option key={tag} value={tag}>
                {languageName(tag)}
              </option>
            ))}
          </select>
        )}
      </header>
      <input
        type="search"
        aria-label={text.search}
        placeholder={text.search}
        value={query}
        onInput={({ currentTarget }) => setQuery(currentTarget.value)}
      />
      <p class={isSearching ? "soft" : "sr"} role="status">
        {isSearching && text.matches(matches)}
      </p>
      <Refusal problem={error} again={() => void refetch()} />
      <Lines key={`${data?.language} ${query}`} {...{ lines, current, language, onSeek }} follows={!isSearching} />
    </section>
  );
}

interface LinesProps extends Pick<Props, "onSeek"> {
  lines: Line[];
  current: Caption | undefined;
  language: string | undefined;
  follows: boolean;
}

function Lines({ lines, current, language, follows, onSeek }: LinesProps): JSX.Element {
  const list = useRef<HTMLDivElement>(null);
  const touchedAt = useRef(Number.NEGATIVE_INFINITY);
  const touch = (): void => {
    touchedAt.current = performance.now();
  };
  const [page, setPage] = useState(0);
  const start = page * PAGE_LINES < lines.length ? page * PAGE_LINES : 0;
  const index = lines.findIndex(({ caption }) => caption === current);
  useEffect(() => {
    if (!follows || index < 0 || performance.now() - touchedAt.current < FOLLOW_DELAY_MS) return;
    setPage(Math.floor(index / PAGE_LINES));
    const line = list.current?.querySelector<HTMLElement>('[aria-current="true"]');
    // `scrollIntoView` would scroll the page too.
    if (line) list.current?.scrollTo({ top: line.offsetTop - list.current.clientHeight / 3 });
  }, [index, page]);
  const pageButton = (step: number, label: string) => (
    <button
      type="button"
      class="small"
      onClick={() => {
        touch();
        setPage(start / PAGE_LINES + step);
        list.current?.scrollTo({ top: 0 });
      }}
    >
      {label}
    </button>
  );
  return (
    <div class="lines" ref={list} onPointerMove={touch} onWheel={touch} onFocusIn={touch}>
      {start > 0 && pageButton(-1, text.earlier)}
      <ol lang={language}>
        {lines.slice(start, start + PAGE_LINES).map(({ caption, parts }, row) => (
          <li key={start + row}>
            <button type="button" aria-current={caption === current} onClick={() => onSeek(caption.start_ms / 1000)}>
              <time>{position(caption.start_ms / 1000)}</time>{" "}
              <span dir="auto">{parts.map((part, n) => (n % 2 ? <mark key={n}>{part}</mark> : part))}</span>
            </button>
          </li>
        ))}
      </ol>
      {start + PAGE_LINES < lines.length && pageButton(1, text.later)}
    </div>
  );
}

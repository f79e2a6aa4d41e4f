/** `/`: what is live, coming up, or can be replayed. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { useWho } from "../api/keystone";
import { directory, registration, type Sort } from "../api/queries";
import { setQueryString, useQueryString, useTitle } from "../router";
import { common } from "../text/common";
import { directoryTexts } from "../text/directory";
import { Cards } from "../ui/card";
import { Icon } from "../ui/icons";
import { lazy } from "../ui/lazy";
import { Refusal } from "../ui/notice";
import { Empty, Head, Waiting } from "../ui/parts";
import { Section, useSchedule } from "./event/schedule";

const CameraSummary = lazy(() => import("./cameras/summary").then((module) => module.CameraSummary), null);

/** The pause in typing after which a search starts. */
const DEBOUNCE_MS = 300;

export function Directory(): JSX.Element {
  useTitle(directoryTexts.title);
  const who = useWho();
  const isClosed = useQuery(registration).data?.open === false;
  const own = who.phase === "in" ? !who.user.watch_only && "/streams" : !isClosed && "/register";
  const { live, upcoming, replays } = useSchedule();
  const asked = new URLSearchParams(useQueryString());
  const search = asked.get("q") ?? "";
  const sort = asked.get("sort") === "newest" ? "newest" : "viewers";
  const { data, error, refetch, isPlaceholderData: older } = useQuery(directory(search, sort));
  const streams = data?.items ?? [];
  const hasEvents = search === "" && live.length + upcoming.length + replays.length > 0;
  const isEmpty = data && !older && streams.length === 0 && !hasEvents;
  const nothingLive = (
    <>
      {isEmpty && (search === "" ? <Nobody own={own} /> : <NoMatch search={search} />)}
      {hasEvents && data && streams.length + live.length === 0 && <p class="soft">{directoryTexts.none}</p>}
    </>
  );
  const ask = (q: string, order: Sort) => setQueryString({ q, sort: order === "newest" ? order : "" });
  return (
    <section>
      <Head title={directoryTexts.title} lead={streams.length > 0 ? directoryTexts.streams(streams.length) : undefined}>
        {own && (streams.length > 0 || hasEvents) && (
          <a class="button" href={own}>
            {common.goLive}
          </a>
        )}
      </Head>
      {(streams.length > 0 || search !== "" || older) && (
        <search class="finder">
          <SearchField value={search} onSearch={(q) => ask(q, sort)} />
          <select
            aria-label={directoryTexts.sort}
            value={sort}
            onChange={({ currentTarget }) => ask(search, currentTarget.value as Sort)}
          >
            <option value="viewers">{directoryTexts.byViewers}</option>
            <option value="newest">{directoryTexts.byNewest}</option>
          </select>
        </search>
      )}
      {data === undefined && <Refusal problem={error} again={() => void refetch()} />}
      {data === undefined && error === null && <Waiting rows={6} what={directoryTexts.looking} />}
      {who.phase === "in" && own && search === "" ? <CameraSummary otherwise={nothingLive} /> : nothingLive}
      <Cards streams={hasEvents ? [...live, ...streams] : streams} />
      {hasEvents && <Section title={directoryTexts.upcoming} streams={upcoming} />}
      {hasEvents && <Section title={directoryTexts.replays} streams={replays} />}
    </section>
  );
}

/** Searches after a pause in typing, or immediately on Enter. */
function SearchField({ value, onSearch }: { value: string; onSearch: (text: string) => void }): JSX.Element {
  const [typed, setTyped] = useState(value);
  const field = useRef<HTMLInputElement>(null);
  const latest = useRef(onSearch);
  latest.current = onSearch;
  // The Back button also changes the value.
  useEffect(() => setTyped((now) => (now.trim() === value ? now : value)), [value]);
  useEffect(() => {
    if (typed.trim() === value) return;
    const timer = setTimeout(() => latest.current(typed.trim()), DEBOUNCE_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <form
      class="search"
      onSubmit={(event) => {
        event.preventDefault();
        onSearch(typed.trim());
      }}
    >
      <Icon name="search" />
      <input
        ref={field}
        type="search"
        enterkeyhint="search"
        maxLength={80}
        aria-label={directoryTexts.search}
        placeholder={directoryTexts.search}
        value={typed}
        onInput={({ currentTarget }) => setTyped(currentTarget.value)}
      />
      {typed !== "" && (
        <button
          type="button"
          aria-label={directoryTexts.clear}
          onClick={() => {
            setTyped("");
            onSearch("");
            field.current?.focus();
          }}
        >
          <Icon name="close" />
        </button>
      )}
    </form>
  );
}

function NoMatch({ search }: { search: string }): JSX.Element {
  return (
    <Empty icon="search" title={directoryTexts.noMatch(search)}>
      <p>{directoryTexts.noMatchNext}</p>
    </Empty>
  );
}

/** `own`: where this visitor can start to stream, if they can. */
function Nobody({ own }: { own: string | false }): JSX.Element {
  return (
    <Empty icon="live" title={directoryTexts.none}>
      <p>
        {directoryTexts.noneYet} {own && directoryTexts.beFirst}
      </p>
      {own && (
        <a class="button primary" href={own}>
          {common.goLive}
        </a>
      )}
    </Empty>
  );
}

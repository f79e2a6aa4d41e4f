/** What the lists of streams and cameras and the wall share: search, state and thumbnails. */

import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { ComponentChildren, JSX } from "preact";
import { useEffect } from "preact/hooks";
import { ownStreams } from "../../api/queries";
import type { Source, SourceSummary, Stream } from "../../api/schema";
import { ownSources, previewToken } from "../../api/sources";
import { setQueryString, useQueryString } from "../../router";
import { cameraTexts as text } from "../../text/cameras";
import { common } from "../../text/common";
import { sourceTexts } from "../../text/source";
import { Icon } from "../../ui/icons";
import { arrange, type Pages } from "../../ui/listing";
import { Refusal } from "../../ui/notice";
import { State, StreamLamp } from "../../ui/parts";
import { Picture } from "../../ui/picture";
import { isCamera } from "./kind";
import "../../styles/cameras.css";

export interface Entry {
  stream: Stream;
  source: SourceSummary | undefined;
}

export interface Overview {
  query: Pages<Stream>;
  sourcesError: unknown;
  /** Whether enough has loaded to tell cameras from other streams. Until then there are no entries. */
  isLoaded: boolean;
  all: Entry[];
  /** Those that match the filter, which is in the page's address. */
  found: Entry[];
  filter: { q: string; failing: string };
}

function useAllPages<T>({ data, error, hasNextPage, isFetchingNextPage, fetchNextPage }: Pages<T>): T[] {
  useEffect(() => {
    if (hasNextPage && !isFetchingNextPage && !error) fetchNextPage();
  }, [hasNextPage, isFetchingNextPage, error, data]);
  return data?.pages.flatMap(({ items }) => items) ?? [];
}

export function useOverview(order: (entry: Entry) => string | number = () => 0): Overview {
  const query = useInfiniteQuery(ownStreams);
  const sourcesQuery = useInfiniteQuery(ownSources);
  const sources = new Map(useAllPages(sourcesQuery).map((source) => [source.stream, source]));
  const streams = useAllPages(query);
  const hasSources = sourcesQuery.failureCount > 0 || (sourcesQuery.isFetched && !sourcesQuery.hasNextPage);
  const isLoaded = query.data !== undefined && hasSources;
  const all = isLoaded ? streams.map((stream) => ({ stream, source: sources.get(stream.id) })) : [];
  const parameters = new URLSearchParams(useQueryString());
  const filter = { q: parameters.get("q") ?? "", failing: parameters.get("failing") ?? "" };
  const textOf = ({ stream, source }: Entry): string => [stream.title, stream.description, source?.server].join(" ");
  const found = arrange(all, filter.q, textOf, order, false).filter(({ source }) => !filter.failing || source?.error);
  return { query, sourcesError: query.error ? undefined : sourcesQuery.error, isLoaded, all, found, filter };
}

export function narrowed(overview: Overview, keep: (entry: Entry) => boolean): Overview {
  return { ...overview, all: overview.all.filter(keep), found: overview.found.filter(keep) };
}

export function Filter({
  all,
  found,
  filter,
  sourcesError,
  children,
}: Overview & { children?: ComponentChildren }): JSX.Element | null {
  if (all.length === 0) return null;
  const failing = all.filter(({ source }) => source?.error).length;
  return (
    <div class="stream-filter">
      <input
        type="search"
        aria-label={common.search}
        placeholder={common.search}
        value={filter.q}
        onInput={({ currentTarget }) => setQueryString({ ...filter, q: currentTarget.value })}
      />
      {(failing > 0 || filter.failing) && (
        <label class="check bad-text">
          <input
            type="checkbox"
            checked={Boolean(filter.failing)}
            onChange={({ currentTarget }) => setQueryString({ ...filter, failing: currentTarget.checked ? "1" : "" })}
          />{" "}
          {text.onlyFailing(failing)}
        </label>
      )}
      {found.length === 0 && (
        <p class="soft" role="status">
          {common.noMatch}
        </p>
      )}
      {children && <div class="actions">{children}</div>}
      <Refusal problem={sourcesError} />
    </div>
  );
}

export function EntryState({ stream, source }: { stream: Stream; source: Source | Entry["source"] }): JSX.Element {
  if (stream.live && !stream.live.stalled && isCamera({ stream, source }))
    return <State is={text.online} tone="good" />;
  if (stream.live || !source) return <StreamLamp of={stream} />;
  if (source.error) return <State is={sourceTexts.states.failed} tone="bad" />;
  if (source.state !== "idle") return <State is={sourceTexts.states.connecting} tone="warn" />;
  return stream.on_demand ? <State is={sourceTexts.modes.on_demand} tone="plain" /> : <StreamLamp of={stream} />;
}

/** A placeholder unless the stream is live and the thumbnail is `wanted`. */
export function Thumbnail({ stream, source, wanted }: Entry & { wanted: boolean }): JSX.Element {
  const isShown = wanted && Boolean(stream.live);
  const isPrivate = stream.visibility === "private";
  const { data: token } = useQuery({ ...previewToken(stream.id), enabled: isShown && isPrivate });
  if (isShown && (token || !isPrivate)) return <Picture {...stream} token={isPrivate ? token : undefined} />;
  return (
    <span class="picture none hue-off" aria-hidden="true">
      <Icon name={source?.error ? "alert" : "camera"} />
    </span>
  );
}

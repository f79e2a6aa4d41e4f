/** Small shared components. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Stream, Visibility } from "../api/schema";
import { common } from "../text/common";
import { Icon, type IconName } from "./icons";
import { ago, span } from "./time";

/** The page header: a title, the items beside it, and a back link. */
export function Head({
  title,
  back,
  children,
  lead,
}: {
  title: ComponentChildren;
  back?: { href: string; label: string };
  children?: ComponentChildren;
  lead?: ComponentChildren;
}): JSX.Element {
  return (
    <div class="head">
      {back && (
        <a class="back" href={back.href}>
          <Icon name="back" /> {back.label}
        </a>
      )}
      <div class="head-row">
        <h1 tabIndex={-1}>{title}</h1>
        {children && <div class="actions">{children}</div>}
      </div>
      {lead && <p class="lead">{lead}</p>}
    </div>
  );
}

/** A list's empty state, with an explanation and a next step. */
export function Empty({
  icon,
  title,
  children,
}: {
  icon: IconName;
  title: string;
  children?: ComponentChildren;
}): JSX.Element {
  return (
    <div class="empty">
      <span class="empty-icon">
        <Icon name={icon} />
      </span>
      <h2>{title}</h2>
      {children}
    </div>
  );
}

// In its own file, so that embedded players can start without loading this one.
export { Waiting } from "./waiting";

/** A live or offline indicator. */
export function Lamp({ on, label }: { on: boolean; label?: string }): JSX.Element {
  return <span class={on ? "lamp live" : "lamp"}>{label ?? (on ? common.live : common.offline)}</span>;
}

/** Live, offline, or waiting for its encoder. `playing`: this page receives the stream, whatever its status says. */
export function StreamLamp({ of, playing = false }: { of: Stream | undefined; playing?: boolean }): JSX.Element {
  if (of?.reconnecting || of?.live?.stalled) return <span class="lamp warn">{common.reconnecting}</span>;
  if (of?.rehearsal && of.live) return <span class="lamp warn">{common.rehearsal}</span>;
  return <Lamp on={playing || Boolean(of?.live)} />;
}

export function VisibilityTag({
  of,
  audience,
}: {
  of: Visibility;
  audience?: Stream["audience"] | boolean | undefined;
}): JSX.Element {
  if (of === "private" && audience) return <span class="tag">{common.signedInOnly}</span>;
  return (
    <span class="tag" title={common.visibility[of].means}>
      {common.visibility[of].label}
    </span>
  );
}

/** How often relative times are refreshed. */
const TICK_MS = 5_000;

/** Text that changes with time although its data does not, such as "3 min ago". */
export function Ticking({ text, every = TICK_MS }: { text: () => string; every?: number }): JSX.Element {
  const [, turn] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => turn((n) => n + 1), every);
    return () => clearInterval(timer);
  }, []);
  return <>{text()}</>;
}

/** How long ago a broadcast began. */
export function Since({ of }: { of: { since: string } }): JSX.Element {
  return <Ticking text={() => common.started(ago(of.since))} />;
}

/** How long until something starts. */
export function Countdown({ to }: { to: string }): JSX.Element {
  const left = () => (Date.parse(to) - Date.now()) / 1000;
  return <Ticking every={1_000} text={() => (left() > 0 ? common.startsIn(span(left())) : common.startsSoon)} />;
}

/** A streamer's name, linked to their page. That page exists once they have a public stream. */
export function Streamer({ of }: { of: Stream }): JSX.Element {
  return of.visibility === "public" ? (
    <a href={`/@${of.owner_handle}`}>{of.owner_name}</a>
  ) : (
    <span>{of.owner_name}</span>
  );
}

/** A colour-coded status tag. */
export function State({ is, tone }: { is: string; tone: "good" | "warn" | "bad" | "plain" }): JSX.Element {
  return <span class={`tag ${tone}`}>{is}</span>;
}

/** A key figure with its label. */
export function Figure({
  label,
  value,
  id,
  unit,
}: {
  label: string;
  value: ComponentChildren;
  id?: string;
  unit?: string;
}): JSX.Element {
  return (
    <div class="figure">
      <dt>{label}</dt>
      <dd data-figure={id}>
        {value}
        {unit !== undefined && <small> {unit}</small>}
      </dd>
    </div>
  );
}

/** A bar that shows a fraction, 0 to 1. */
export function Bar({ share, label, tone = "" }: { share: number; label: string; tone?: string }): JSX.Element {
  const part = Math.max(0, Math.min(1, share));
  return (
    <div class="barline" role="img" aria-label={label}>
      <svg viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true">
        <rect class={`fill ${tone}`} width={part * 100} height="1" />
      </svg>
    </div>
  );
}

/** The path of a stream's watch page. */
export const watchPath = ({ id }: Pick<Stream, "id">): string => `/watch/${id}`;

/** Tab navigation. */
export function Tabs({ label, tabs, now }: { label: string; tabs: [string, string][]; now: string }): JSX.Element {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map(([href, text]) => (
        <a key={href} href={href} aria-current={href === now ? "page" : undefined}>
          {text}
        </a>
      ))}
    </nav>
  );
}

/** A scroll container for wide content. It is focusable for keyboard users. */
export function Scroll({
  label,
  panel = false,
  children,
}: {
  label: string;
  panel?: boolean;
  children: ComponentChildren;
}): JSX.Element {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls
    <section class={panel ? "scroll panel" : "scroll"} tabIndex={0} aria-label={label}>
      {children}
    </section>
  );
}

/** A button that loads a list's next page. */
export function More({
  query,
}: {
  query: { hasNextPage: boolean; isFetchingNextPage: boolean; fetchNextPage: () => unknown };
}): JSX.Element | null {
  if (!query.hasNextPage) return null;
  return (
    <p class="more">
      <button type="button" onClick={() => void query.fetchNextPage()} disabled={query.isFetchingNextPage}>
        {query.isFetchingNextPage ? common.loading : common.showMore}
      </button>
    </p>
  );
}

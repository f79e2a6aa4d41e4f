/** A stream's valid clip links, which its managers can revoke. */
import { useInfiniteQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { call } from "../../api/keystone";
import { paged, queries } from "../../api/queries";
import { clipLinkTexts as text } from "../../text/clip-links";
import { studio } from "../../text/studio";
import { Refusal } from "../../ui/notice";
import { More } from "../../ui/parts";
import { day } from "../../ui/time";
import { useWork } from "../../ui/work";
import { exactPeriod } from "./period";

export const clipsChanged = (stream: string): Promise<void> =>
  queries.invalidateQueries({ queryKey: ["clips", stream] });

const clips = (stream: string) =>
  paged(["clips", stream], (cursor, signal) =>
    call("GET /v1/streams/{stream}/clips", { path: { stream }, query: { limit: 10, cursor }, signal }),
  );

interface Props {
  stream: string;
  /** Renders as a section of a page rather than of a dialog. */
  panel?: boolean;
  onRevoked?: (id: string) => void;
}

export function ClipLinks({ stream, panel = false, onRevoked }: Props): JSX.Element {
  const query = useInfiniteQuery(clips(stream));
  const { busy, problem, run } = useWork();
  const links = query.data?.pages.flatMap((page) => page.items) ?? [];
  if (links.length === 0) return <Refusal problem={query.error} again={() => void query.refetch()} />;
  const revoke = async (clip: string): Promise<void> => {
    await call("DELETE /v1/streams/{stream}/clips/{clip}", { path: { stream, clip } });
    onRevoked?.(clip);
    await clipsChanged(stream);
  };
  const Heading = panel ? "h2" : "h3";
  return (
    <section class={panel ? "panel" : undefined}>
      <Heading>{text.title}</Heading>
      <Refusal problem={problem} />
      <ul class="plain">
        {links.map(({ id, title, from, to, expires_at }) => (
          <li key={id} class="line">
            <div class="person grow">
              <strong>{title}</strong>
              <p class="soft">
                {exactPeriod(from, to)} · {text.expires(day(expires_at))}
              </p>
            </div>
            <button
              type="button"
              class="small"
              aria-label={text.revokeWhat(title)}
              disabled={busy}
              onClick={() => void run(() => revoke(id))}
            >
              {studio.share.revoke}
            </button>
          </li>
        ))}
      </ul>
      <More query={query} />
    </section>
  );
}

/** A stream's watch link and, for a private stream, its share links: expiring, revocable play tokens. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { IssuedToken, Stream, Token } from "../../api/schema";
import { tokens } from "../../api/studio-queries";
import { common } from "../../text/common";
import { eventTexts } from "../../text/event";
import { limitTexts } from "../../text/limits";
import { studio } from "../../text/studio";
import { Copy } from "../../ui/copy";
import { Note, Refusal } from "../../ui/notice";
import { State, Waiting, watchPath } from "../../ui/parts";
import { ago, day, period, span } from "../../ui/time";
import { useWork } from "../../ui/work";
import { Addresses } from "./addresses";
import { VIEWERS_MAX } from "./viewer-counts";

/** A placeholder in `LIFETIMES` for an invitation link, whose lifetime control-api counts from the event. */
const INVITATION = 0;
/** Lifetimes of a link, in seconds. */
const LIFETIMES = [3_600, 86_400, 604_800, 2_592_000, INVITATION];

/** The link to send to viewers. */
export function WatchLink({ stream }: { stream: Stream }): JSX.Element {
  const isPrivate = stream.visibility === "private";
  if (isPrivate && !stream.audience) return <ShareLinks stream={stream} />;
  return (
    <div class="stack">
      {isPrivate && <p class="soft">{eventTexts.share.audience}</p>}
      <Copy label={studio.watchPage} value={`${location.origin}${watchPath(stream)}`} />
      {isPrivate ? (
        <details>
          <summary>{eventTexts.share.guests}</summary>
          <ShareLinks stream={stream} />
        </details>
      ) : (
        <Addresses stream={stream} />
      )}
    </div>
  );
}

function ShareLinks({ stream }: { stream: Stream }): JSX.Element {
  const [chosen, setSeconds] = useState<number>();
  const seconds = chosen ?? (stream.starts_at || stream.replay ? INVITATION : 86_400);
  const endsAt = Date.parse(stream.starts_at ?? "") + (stream.duration_minutes ?? 0) * 60_000;
  const [name, setName] = useState("");
  const [limit, setLimit] = useState("");
  const [link, setLink] = useState<IssuedToken>();
  const { busy, problem, run } = useWork();
  const make = () =>
    run(async () => {
      const body = {
        action: "play" as const,
        ...(seconds === INVITATION ? { invitation: true } : { ttl_seconds: seconds }),
        single_use: false,
        link: true,
        name: name.trim() || null,
        ...(limit && { max_viewers: Number(limit) }),
      };
      const issued = await call("POST /v1/streams/{stream}/tokens", { path: { stream: stream.id }, body });
      setName("");
      setLink(issued);
      void queries.invalidateQueries({ queryKey: ["tokens", stream.id] });
    });
  return (
    <div class="stack">
      <p class="soft">{studio.share.means}</p>
      <div class="actions">
        <label class="inline">
          {studio.share.name}
          <input
            value={name}
            maxLength={60}
            placeholder={studio.share.example}
            onInput={({ currentTarget }) => setName(currentTarget.value)}
          />
        </label>
        <label class="inline">
          {studio.share.expiresAfter}
          <select value={String(seconds)} onChange={({ currentTarget }) => setSeconds(Number(currentTarget.value))}>
            {LIFETIMES.map((value) => (
              <option key={value} value={String(value)}>
                {value === INVITATION ? eventTexts.share.invitation : period(value)}
              </option>
            ))}
          </select>
        </label>
        <label class="inline">
          {limitTexts.max_viewers.label}
          <input
            type="number"
            min={1}
            max={VIEWERS_MAX}
            value={limit}
            placeholder={limitTexts.none}
            onInput={({ currentTarget }) => setLimit(currentTarget.value)}
          />
        </label>
        <button type="button" class="primary" onClick={() => void make()} disabled={busy}>
          {busy ? common.oneMoment : studio.share.create}
        </button>
      </div>
      {seconds !== INVITATION && Date.now() + seconds * 1000 < endsAt && (
        <Note tone="warn">{eventTexts.share.tooShort}</Note>
      )}
      <Refusal problem={problem} />
      {link !== undefined && (
        <>
          <Copy label={studio.share.link} value={`${location.origin}${watchPath(stream)}?k=${link.code}`} secret />
          <p class="soft">{studio.share.send}</p>
        </>
      )}
      <Links stream={stream} />
      <Addresses stream={stream} token={link?.token} />
    </div>
  );
}

/** The share links that are still valid. Players' tokens are not links. */
export function open(all: readonly Token[], now: number): Token[] {
  return all.filter((token) => token.link && !token.revoked_at && Date.parse(token.expires_at) > now);
}

function Links({ stream }: { stream: Stream }): JSX.Element | null {
  const { data, error } = useQuery(tokens(stream.id));
  const { problem, run } = useWork();
  if (data === undefined) return error ? <Refusal problem={error} /> : <Waiting rows={1} what={studio.share.loading} />;
  const links = open(data.items, Date.now());
  if (links.length === 0) return null;
  const revoke = async (token: string) => {
    await call("DELETE /v1/streams/{stream}/tokens/{token}", { path: { stream: stream.id, token } });
    await queries.invalidateQueries({ queryKey: ["tokens", stream.id] });
  };
  return (
    <>
      <h3>{studio.share.active}</h3>
      <Refusal problem={problem} />
      <ul class="plain">
        {links.map((token) => (
          <li key={token.id} class="line wrap">
            {token.name && <b>{token.name}</b>}
            <span>{studio.share.dates(ago(token.created_at), day(token.expires_at))}</span>
            {token.max_viewers && <State is={limitTexts.atOnce(common.viewers(token.max_viewers))} tone="plain" />}
            <State is={studio.share.left(span((Date.parse(token.expires_at) - Date.now()) / 1000))} tone="plain" />
            <button type="button" class="small" onClick={() => void run(() => revoke(token.id))}>
              {studio.share.revoke}
            </button>
          </li>
        ))}
      </ul>
    </>
  );
}

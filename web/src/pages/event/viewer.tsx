/** The watch page's sign-in prompt, announcement and replay for an event. Loaded after the player. */
import { useInfiniteQuery } from "@tanstack/preact-query";
import type { JSX, RefObject } from "preact";
import { Problem } from "../../../rtc/src/problem";
import { client, useWho } from "../../api/keystone";
import { recordings } from "../../api/recordings";
import type { Stream } from "../../api/schema";
import { API_BASE } from "../../config";
import { credential } from "../../play/credential";
import { behind, statusToken } from "../../play/given";
import type { Playing } from "../../play/use-player";
import { useTitle } from "../../router";
import { audienceTexts as text } from "../../text/audience";
import { common } from "../../text/common";
import { locale } from "../../text/language";
import { Icon } from "../../ui/icons";
import { lazy } from "../../ui/lazy";
import { Note, Refusal } from "../../ui/notice";
import { pictureAt } from "../../ui/picture";
import { useSite } from "../../ui/site";
import { useWork } from "../../ui/work";
import { watchWith } from "./link";
import { Presence } from "./presence";

export { SidePanel } from "./side-panel";
export const WholeEvent = lazy(() => import("./whole").then((module) => module.WholeEvent));

function whyExcluded(problem: unknown, email: string): string {
  const missing = problem instanceof Problem && problem.field;
  if (missing === "groups") return text.overage;
  return missing === "email" ? text.unverified(email) : text.excludedWhy(email);
}

/** Asks a visitor to sign in and return to this page, or tells a signed-in user why they are not in the audience. */
export function Gate({ problem }: { problem: unknown }): JSX.Element {
  const who = useWho();
  const { company_login } = useSite();
  const title = who.phase === "in" ? text.excluded : text.signIn;
  useTitle(title);
  const here = location.pathname + location.search;
  return (
    <section class="narrow">
      <h1>{title}</h1>
      <p class="lead">{who.phase === "in" ? whyExcluded(problem, who.user.email) : text.signInWhy}</p>
      {who.phase === "in" ? (
        <p>
          <button type="button" onClick={() => void client.logout().catch(() => undefined)}>
            {text.again}
          </button>
        </p>
      ) : (
        <div class="actions">
          {company_login && (
            <a class="button primary" href={`${API_BASE}/v1/auth/oidc?to=${encodeURIComponent(here)}`}>
              {text.company}
            </a>
          )}
          <a class={company_login ? "button" : "button primary"} href={`/signin#${here}`}>
            {company_login ? text.password : common.signIn}
          </a>
        </div>
      )}
    </section>
  );
}

/** Takes the place of the idle player. */
export function ReplayOffer({ stream }: { stream: Stream }): JSX.Element {
  const who = useWho();
  // The page reads this list anyway. Without it, the first recording's page leads on to the whole replay.
  const { data } = useInfiniteQuery({
    ...recordings(stream.id, who.phase === "in" ? who.user.id : ""),
    enabled: false,
  });
  const replay = data?.pages[0]?.items.find(({ id }) => id === stream.replay)?.part_of;
  const href = replay ? watchWith(stream.id, { replay }) : `/watch/${stream.id}/${stream.replay}${behind()}`;
  return (
    <div class="stage replay-offer">
      {stream.picture && <img class="backdrop" src={pictureAt(stream.picture)} alt="" />}
      <div class="curtain">
        <a class="button primary" href={href}>
          <Icon name="play" /> {text.watchReplay}
        </a>
      </div>
    </div>
  );
}

interface Props {
  stream: Stream;
  video: RefObject<HTMLVideoElement | null>;
  playing: Playing;
}

export function Announcement({ stream, video, playing }: Props): JSX.Element {
  const { id, starts_at, summary, live, reconnecting } = stream;
  const { busy, problem, run } = useWork();
  // Browsers on iOS hand a file to the calendar only from an HTTP URL. It is an attachment, so the page stays.
  const download = async (): Promise<void> => location.assign(await calendarUrl(stream));
  return (
    <div class="announcement">
      {stream.rehearsal && <Note tone="warn">{text.rehearsal}</Note>}
      {starts_at && !live && Date.parse(starts_at) > Date.now() && (
        <div class="actions">
          <strong>
            <time dateTime={starts_at}>{localTime(starts_at, stream.duration_minutes ?? 0)}</time>
          </strong>
          <button type="button" class="small" disabled={busy} onClick={() => void run(download)}>
            {text.calendar}
          </button>
        </div>
      )}
      <Refusal problem={problem} />
      <Presence
        stream={id}
        video={video}
        playing={playing}
        replay={playing.way === "recording" && !live && !reconnecting}
      />
      {summary && <p class="summary">{summary}</p>}
    </div>
  );
}

/** Throws the server's refusal, which would otherwise replace the page. */
async function calendarUrl(stream: Stream): Promise<string> {
  const { id } = stream;
  const me = client.who.phase === "in" ? client.who.user.id : undefined;
  const given = await statusToken(id);
  const code = new URLSearchParams(location.search).get("k");
  // A navigation does not carry the sign-in.
  const token =
    given ?? (stream.visibility === "private" ? await credential(id, me, "hls", async () => stream) : undefined);
  const query = new URLSearchParams({ ...(token && { token }), ...(given && code && { k: code }) });
  const url = new URL(`${API_BASE}/v1/streams/${id}/calendar.ics?${query}`, location.href);
  await client.fetchAnonymously(new Request(url));
  return url.href;
}

/** In the viewer's time zone, which it names. */
function localTime(start: string, minutes: number): string {
  const format = new Intl.DateTimeFormat(locale(), {
    weekday: "long",
    month: "long",
    day: "numeric",
    hour: "numeric",
    minute: "2-digit",
    timeZoneName: "short",
  });
  return format.formatRange(Date.parse(start), Date.parse(start) + minutes * 60_000);
}

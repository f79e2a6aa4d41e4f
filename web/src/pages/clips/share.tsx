/** Shares a clip by link, from the timeline or from a recording's page. Times are in seconds. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Problem } from "../../../rtc/src/problem";
import { call } from "../../api/keystone";
import { previewToken } from "../../api/recordings";
import type { NewClip, Recording, Stream } from "../../api/schema";
import { getText, type Range, rangeQuery, unixTime } from "../../play/recorded";
import { recordingAt, timestamp, withToken } from "../../play/urls";
import { clipLinkTexts as text } from "../../text/clip-links";
import { cutTexts } from "../../text/cut";
import { locale } from "../../text/language";
import { studio } from "../../text/studio";
import { Copy } from "../../ui/copy";
import { Dialog, FormEnd } from "../../ui/dialog";
import { Waiting } from "../../ui/parts";
import { period, position } from "../../ui/time";
import { useWork } from "../../ui/work";
import { DAY, HOUR } from "../timeline/local-time";
import { CutRefusal, getCut, precisePosition, RealCut } from "./cut";
import { datedSegments, datesOf, positionAt } from "./dates";
import { ClipLinks, clipsChanged } from "./links";
import { exactPeriod } from "./period";

const LIFETIMES = [HOUR, DAY, 7 * DAY, 30 * DAY, 365 * DAY];
const DEFAULT_LIFETIME = 7 * DAY;

interface Selection {
  /** Unix times. */
  range: Range;
  /** Formats a Unix time in the terms in which the user chose the range. */
  label: (time: number) => string;
}

interface Props {
  stream: string;
  title: string;
  /** The range as the user entered it. */
  chosen: string;
  select: () => Promise<Selection>;
}

const preciseTime = (time: number): string =>
  new Intl.DateTimeFormat(locale(), {
    month: "short",
    day: "numeric",
    hour: "numeric",
    minute: "2-digit",
    second: "2-digit",
    fractionalSecondDigits: 1,
  }).format(Math.round(time * 10) * 100);

/** `range` and `now` are Unix times. */
export function ShareInterval({ stream, range, now }: { stream: Stream; range: Range; now: number }): JSX.Element {
  if (range.to > now) return <p class="hint">{text.notPast}</p>;
  return (
    <Share
      stream={stream.id}
      title={stream.title}
      chosen={exactPeriod(timestamp(range.from), timestamp(range.to))}
      select={async () => ({ range, label: preciseTime })}
    />
  );
}

/** `range` is of positions in the recording. */
export function SharePart({ recording, range }: { recording: Recording; range: Range }): JSX.Element {
  const select = async (): Promise<Selection> => {
    const token = await previewToken(recording.stream);
    const playlist = await getText(withToken(`${recordingAt(recording, "m3u8", undefined)}?audio=0`, token));
    const segments = datedSegments(playlist, unixTime(recording.media_from ?? recording.started_at));
    const dates = datesOf(segments, range);
    if (!dates) throw new Problem(404, "range-empty", cutTexts.empty);
    return { range: dates, label: (time) => precisePosition(positionAt(segments, time)) };
  };
  const chosen = `${position(range.from)} – ${position(range.to)}`;
  return <Share stream={recording.stream} title={recording.title} chosen={chosen} select={select} />;
}

function Share(props: Props): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" onClick={() => setOpen(true)}>
        {text.share}
      </button>
      {isOpen && <ShareDialog {...props} onClose={() => setOpen(false)} />}
    </>
  );
}

function ShareDialog({ stream, title, chosen, select, onClose }: Props & { onClose: () => void }): JSX.Element {
  const [link, setLink] = useState<NewClip>();
  const { data, error, refetch } = useQuery({
    queryKey: ["cut", stream, chosen],
    queryFn: async () => {
      const selection = await select();
      return { ...selection, cut: await getCut(stream, "timeline", rangeQuery(selection.range)) };
    },
    // The link must be for the cut that is shown, and the next dialog must not start with this one.
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
  });
  return (
    <Dialog title={text.share} onClose={onClose}>
      <div class="stack">
        <strong>{chosen}</strong>
        <p class="soft">{text.means}</p>
        {!data && !error && <Waiting rows={1} what={text.checking} />}
        <CutRefusal problem={error} again={() => void refetch()} />
        {data && !data.cut.exact && <RealCut cut={data.cut} label={data.label} />}
        {data && !link && (
          <Create stream={stream} title={title} range={data.range} onMade={setLink} onClose={onClose} />
        )}
        {link && <Copy label={text.link} value={link.url} secret once />}
        {link && <p class="soft">{text.send}</p>}
        <ClipLinks stream={stream} onRevoked={(id) => id === link?.id && setLink(undefined)} />
      </div>
      {(link || !data) && (
        <div class="actions end">
          <button type="button" onClick={onClose}>
            {text.close}
          </button>
        </div>
      )}
    </Dialog>
  );
}

interface CreateProps {
  stream: string;
  title: string;
  range: Range;
  onMade: (link: NewClip) => void;
  onClose: () => void;
}

function Create({ stream, title, range, onMade, onClose }: CreateProps): JSX.Element {
  const work = useWork();
  const [lifetime, setLifetime] = useState(DEFAULT_LIFETIME);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const body = { ...rangeQuery(range), title: String(form.get("title")).trim(), ttl_seconds: lifetime };
    return work.run(async () => {
      onMade(await call("POST /v1/streams/{stream}/clips", { path: { stream }, body }));
      await clipsChanged(stream);
    });
  };
  return (
    <form onSubmit={(event) => void submit(event)}>
      <label>
        {studio.streams.title}
        <input name="title" required maxLength={120} pattern=".*\S.*" defaultValue={title} />
      </label>
      <label>
        {studio.share.expiresAfter}
        <select value={String(lifetime)} onInput={({ currentTarget }) => setLifetime(Number(currentTarget.value))}>
          {LIFETIMES.map((seconds) => (
            <option key={seconds} value={String(seconds)}>
              {period(seconds)}
            </option>
          ))}
        </select>
      </label>
      <FormEnd work={work} verb={text.create} onClose={onClose} />
    </form>
  );
}

/** How much a stream stores, for how long, and what is missing. */
import { queryOptions, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { PutRetention, Recording, Retention } from "../../api/schema";
import { retention as text } from "../../text/retention";
import { studio } from "../../text/studio";
import { timeline } from "../../text/timeline";
import { Dialog, FormEnd } from "../../ui/dialog";
import { useEditing } from "../../ui/editing";
import { Note, Refusal } from "../../ui/notice";
import { Figure } from "../../ui/parts";
import { day, period, size } from "../../ui/time";
import { useWork } from "../../ui/work";
import { ExpiryPaused } from "../expiry-pause";
import { Gaps, useListing } from "../timeline/gaps";
import { DAY, HOUR } from "../timeline/local-time";

const REFRESH_INTERVAL_MS = 15_000;
const GB = 1e9;
const DAYS_MAX = 36_500;
const WARNING_DAYS = 30;

const inDays = (days: number): string => (days < 1 ? text.underADay : text.days(Math.floor(days)));
const changed = (stream: string): Promise<void> => queries.invalidateQueries({ queryKey: ["recordings", stream] });

export const retentionOf = (stream: string) =>
  queryOptions({
    queryKey: ["recordings", stream, "retention"],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/retention", { path: { stream }, signal }),
    refetchInterval: REFRESH_INTERVAL_MS,
  });

const graceOf = ({ grace_hours }: Retention): string =>
  grace_hours ? text.grace(period(grace_hours * HOUR)) : text.noGrace;

/** `timelineShown`: the page has the timeline, and needs no link to it. */
export function Storage({ stream, timelineShown }: { stream: string; timelineShown?: boolean }): JSX.Element {
  const { data, error, refetch } = useQuery(retentionOf(stream));
  const [openedAt] = useState(Date.now() / 1000);
  const week = useListing(stream, { from: openedAt - 7 * DAY, to: openedAt + DAY });
  const [editing, setEditing] = useState(false);
  if (!data) return <Refusal problem={error} again={() => void refetch()} />;
  const { paused: recordingPause, disk, max_bytes } = data;
  const days = data.days ?? data.default_days;
  // There is no forecast if retention keeps the disk from filling.
  const untilFull = disk?.days_until_full ?? Number.POSITIVE_INFINITY;
  const limits = [days && text.byAge(text.days(days)), max_bytes && text.bySize(size(max_bytes))].filter(Boolean);
  // `t` without a time opens the timeline.
  const timelineUrl = `/watch/${stream}?t`;
  return (
    <section class="panel">
      <h2>{text.title}</h2>
      {recordingPause && (
        <Note tone="bad">
          {text.paused(day(recordingPause.since))} {timeline.reasons[recordingPause.reason]}
        </Note>
      )}
      {data.expiry_paused && <ExpiryPaused pause={data.expiry_paused} />}
      {untilFull < WARNING_DAYS && <Note tone="warn">{text.fillsUp(inDays(untilFull))}</Note>}
      <dl class="figures">
        <Figure id="stored" label={text.stored} value={size(data.stored_bytes)} />
        <Figure id="kept" label={text.kept} value={size(data.kept_bytes)} />
        <Figure id="per-day" label={text.perDay} value={size(data.bytes_per_day)} />
        {disk && <Figure id="days-held" label={text.diskHolds} value={inDays(disk.days_held)} />}
      </dl>
      <p>{limits.length > 0 ? limits.join(" ") : text.forever}</p>
      {Boolean(days || max_bytes) && <p class="soft">{graceOf(data)}</p>}
      <div class="actions">
        {!timelineShown && week.data?.oldest && (
          <a class="button primary" href={timelineUrl}>
            {timeline.title}
          </a>
        )}
        <button type="button" onClick={() => setEditing(true)}>
          {text.change}
        </button>
      </div>
      <Refusal problem={week.error} />
      <Gaps gaps={week.data?.gaps ?? []} summary={text.gaps} />
      {editing && <Limits stream={stream} saved={data} onClose={() => setEditing(false)} />}
    </section>
  );
}

export function DaysField({ saved }: { saved?: Retention | undefined }): JSX.Element {
  const unset = saved ? text.noLimit : text.siteDefault;
  return (
    <label>
      {text.maxDays}
      <input
        name="days"
        type="number"
        min={1}
        max={DAYS_MAX}
        defaultValue={String(saved?.days ?? "")}
        placeholder={saved?.default_days ? text.byDefault(saved.default_days) : unset}
      />
    </label>
  );
}

export function LimitFields({ saved }: { saved?: Retention }): JSX.Element {
  return (
    <div class="columns">
      <DaysField saved={saved} />
      <label>
        {text.maxSize}
        <input
          name="size"
          type="number"
          min={0.001}
          step="any"
          defaultValue={saved?.max_bytes ? String(saved.max_bytes / GB) : ""}
          placeholder={text.noLimit}
        />
      </label>
    </div>
  );
}

export function limitsOf(form: FormData): PutRetention {
  const days = Number(form.get("days"));
  const max_bytes = Math.round(Number(form.get("size")) * GB);
  return { ...(days > 0 && { days }), ...(max_bytes > 0 && { max_bytes }) };
}

export async function setRetention(stream: string, body: PutRetention): Promise<void> {
  await call("PUT /v1/streams/{stream}/retention", { path: { stream }, body });
  await changed(stream);
}

function Limits({ stream, saved, onClose }: { stream: string; saved: Retention; onClose: () => void }): JSX.Element {
  const work = useWork();
  const { form, loaded, changes } = useEditing(saved, (fields) => limitsOf(new FormData(fields)));
  const save = async (edited: PutRetention): Promise<void> => {
    // The API replaces both limits, so an untouched one gets its present value.
    const { days, max_bytes } = await call("GET /v1/streams/{stream}/retention", { path: { stream } });
    await setRetention(stream, { days, max_bytes, ...edited });
  };
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const edited = changes();
    if (!edited || (await work.run(() => save(edited)))) onClose();
  };
  return (
    <Dialog title={text.change} onClose={onClose}>
      <form ref={form} onSubmit={(event) => void submit(event)}>
        <LimitFields saved={loaded} />
        <Note tone="warn">
          {text.expires} {graceOf(saved)}
        </Note>
        <FormEnd work={work} verb={studio.settings.save} onClose={onClose} />
      </form>
    </Dialog>
  );
}

/** Exempts a recording from retention. */
export function KeepMark({ recording: { stream, id, keep } }: { recording: Recording }): JSX.Element {
  const { busy, problem, run } = useWork();
  const [wanted, setWanted] = useState(false);
  const toggle = async (): Promise<void> => {
    setWanted(!keep);
    await call("PATCH /v1/streams/{stream}/recordings/{recording}", {
      path: { stream, recording: id },
      body: { keep: !keep },
    });
    await changed(stream);
  };
  return (
    <>
      <label class="check" title={text.keepMeans}>
        <input type="checkbox" checked={busy ? wanted : Boolean(keep)} onChange={() => busy || void run(toggle)} />
        {text.keep}
      </label>
      <Refusal problem={problem} />
    </>
  );
}

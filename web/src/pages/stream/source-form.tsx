/** Sets a stream's source: an address, or recordings. */
import { useInfiniteQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Problem } from "../../../rtc/src/problem";
import { call, useWho } from "../../api/keystone";
import { queries } from "../../api/queries";
import { recordings as recordingsOf } from "../../api/recordings";
import type { PutSource, Recording, Source, Stream } from "../../api/schema";
import { ownRecordings, source as sourceQuery } from "../../api/sources";
import { cameraTexts } from "../../text/cameras";
import { common } from "../../text/common";
import { eventTexts } from "../../text/event";
import { sourceTexts as text } from "../../text/source";
import { studio } from "../../text/studio";
import { Dialog, FormEnd } from "../../ui/dialog";
import { isSame, useEditing } from "../../ui/editing";
import { Refusal } from "../../ui/notice";
import { More, State, Waiting } from "../../ui/parts";
import { useSite } from "../../ui/site";
import { day, local, position } from "../../ui/time";
import { useWork } from "../../ui/work";
import { AddressFields, TestButton, TestResult, useConnection } from "../cameras/connection";
import { isCamera } from "../cameras/kind";

/** The limits of control-api. */
const RECORDINGS_MAX = 100;
const ZONE_LENGTH_MAX = 64;

const KINDS = ["address", "recordings"] as const;

interface Props {
  stream: Stream;
  saved: Source | undefined;
  onClose: () => void;
}

export function SourceForm({ stream, saved, onClose }: Props): JSX.Element {
  const work = useWork();
  const connection = useConnection();
  const site = useSite();
  const [selected, setSelected] = useState(saved?.recordings ?? []);
  const [kind, setKind] = useState<(typeof KINDS)[number]>(saved?.start_at ? "recordings" : "address");
  const editTitle = isCamera({ stream, source: saved }) ? cameraTexts.connection.edit : text.edit;
  const read = (fields: HTMLFormElement, loaded: Source | undefined): PutSource => {
    const data = new FormData(fields);
    if (kind === "recordings") return bodyOf(data, selected, loaded);
    return { ...bodyOf(data, undefined, loaded), ...connection.body };
  };
  const { form, loaded, changes } = useEditing(saved, read);
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const entered = read(event.currentTarget as HTMLFormElement, loaded);
    const edited = changes() ?? {};
    const save = async () => {
      if (entered.recordings?.length === 0) throw new Problem(0, "no-recordings", text.selectOne);
      const present = loaded && (await queries.fetchQuery({ ...sourceQuery(stream.id), staleTime: 0 }));
      const body = present ? merged(present, entered, edited) : entered;
      await call("PUT /v1/streams/{stream}/source", { path: { stream: stream.id }, body });
    };
    if (await work.run(save)) onClose();
  };
  return (
    <Dialog title={saved ? editTitle : text.add} onClose={onClose}>
      <form ref={form} onSubmit={(event) => void submit(event)}>
        {(site.recordings || kind === "recordings") && (
          <fieldset class="segments">
            <legend class="sr">{text.kind}</legend>
            {KINDS.map((each) => (
              <label key={each}>
                <input type="radio" name="kind" checked={each === kind} onChange={() => setKind(each)} />
                <span>{text.kinds[each]}</span>
              </label>
            ))}
          </fieldset>
        )}
        {kind === "address" ? (
          <>
            <AddressFields connection={connection} stored={saved?.server} />
            <TestButton connection={connection} />
            <TestResult connection={connection} />
          </>
        ) : (
          <>
            <RecordingPicker
              stream={stream}
              consented={saved?.private_recordings ?? []}
              selected={selected}
              onChange={setSelected}
            />
            <label>
              {text.start} <span class="hint">{text.startHint}</span>
              <input name="start" type="datetime-local" defaultValue={startField(loaded)} />
            </label>
            <label class="check">
              <input name="loop" type="checkbox" defaultChecked={loaded?.loop} /> {text.loop}
            </label>
          </>
        )}
        <Options saved={loaded} />
        <FormEnd work={work} verb={studio.settings.save} onClose={onClose} />
      </form>
    </Dialog>
  );
}

const startField = (saved: Source | undefined): string => (saved?.start_at ? local(Date.parse(saved.start_at)) : "");

/** `recordings` is `undefined` for an address. */
function bodyOf(form: FormData, recordings: string[] | undefined, saved: Source | undefined): PutSource {
  const field = (name: string) => String(form.get(name) ?? "").trim();
  const start = field("start");
  const zone = field("zone");
  const options: PutSource = {
    mode: field("mode") === "on_demand" ? "on_demand" : "always",
    role: field("role") === "backup" ? "backup" : "primary",
    ...(zone && { zone }),
  };
  if (!recordings) return options;
  // The field has no seconds, and rounding an unchanged start would make playback jump.
  const start_at = start === startField(saved) ? saved?.start_at : start && new Date(start).toISOString();
  return {
    ...options,
    recordings,
    loop: form.has("loop"),
    ...(form.has("allow_private") && { allow_private: true }),
    ...(start_at && { start_at }),
  };
}

/** The API replaces all of a source's options, so the untouched ones get their present values. */
function merged(present: Source, entered: PutSource, edited: PutSource): PutSource {
  const { mode, role, zone, recordings, loop, start_at } = { ...present, ...edited };
  const options = { mode, role, zone };
  if (!entered.recordings) return { ...entered, ...options };
  // Someone else has replaced the recordings by an address.
  if (!recordings) return options;
  // Consent covers only the recordings that the form showed.
  const allow_private = isSame(recordings, entered.recordings) ? entered.allow_private : undefined;
  return { ...options, recordings, loop, start_at, allow_private };
}

function Options({ saved }: Pick<Props, "saved">): JSX.Element {
  const [mode, setMode] = useState<string>(saved?.mode ?? "always");
  const [role, setRole] = useState<string>(saved?.role ?? "primary");
  const isBackup = role === "backup";
  return (
    <>
      <label>
        {text.mode} <span class="hint">{text.modeHint}</span>
        <select
          name="mode"
          value={isBackup ? "always" : mode}
          disabled={isBackup}
          onChange={({ currentTarget }) => setMode(currentTarget.value)}
        >
          <option value="always">{text.modes.always}</option>
          <option value="on_demand">{text.modes.on_demand}</option>
        </select>
      </label>
      <label>
        {text.role} <span class="hint">{text.roleHint}</span>
        <select name="role" value={role} onChange={({ currentTarget }) => setRole(currentTarget.value)}>
          <option value="primary">{text.roles.primary}</option>
          <option value="backup">{text.roles.backup}</option>
        </select>
      </label>
      <label>
        {text.zone} <span class="hint">{text.zoneHint}</span>
        <input name="zone" maxLength={ZONE_LENGTH_MAX} autocomplete="off" defaultValue={saved?.zone ?? ""} />
      </label>
    </>
  );
}

interface PickerProps {
  stream: Stream;
  /** The restricted recordings that the saved source plays. */
  consented: string[];
  selected: string[];
  onChange: (selected: string[]) => void;
}

/** Why a recording is closed to the viewers of a public programme, if it is. */
function restrictionOf(recording: Recording): string | undefined {
  if (recording.draft) return eventTexts.replay.draft;
  return recording.private || recording.stream_private ? common.visibility.private.label : undefined;
}

function needsConsent({ visibility, audience }: Stream, recording: Recording): boolean {
  return visibility === "private" ? Boolean(audience && recording.draft) : restrictionOf(recording) !== undefined;
}

function RecordingPicker({ stream, consented, selected, onChange }: PickerProps): JSX.Element {
  const who = useWho();
  const me = who.phase === "in" ? who.user.id : "";
  // The API lists another account's recordings only by stream, so anyone but the owner is offered this stream's.
  const query = useInfiniteQuery(stream.owner === me ? ownRecordings : recordingsOf(stream.id, me));
  const [saved] = useState(selected);
  const ready = query.data?.pages.flatMap(({ items }) => items).filter(({ state }) => state === "ready") ?? [];
  const rows = [
    ...ready.map((recording) => ({
      id: recording.id,
      title: recording.title,
      detail: `${day(recording.started_at)} · ${position(recording.duration_ms / 1000)}`,
      restriction: restrictionOf(recording),
      takesConsent: needsConsent(stream, recording),
    })),
    // Deleted, or on a later page. They need a row so that they can be deselected.
    ...[...new Set(saved)]
      .filter((id) => query.data && !ready.some((each) => each.id === id))
      .map((id) => ({
        id,
        title: text.unlisted,
        detail: id,
        restriction: undefined,
        takesConsent: consented.includes(id),
      })),
  ];
  const restrictedIds = rows
    .filter(({ id, takesConsent }) => takesConsent && selected.includes(id))
    .map(({ id }) => id);
  const toggle = (id: string) =>
    onChange(selected.includes(id) ? selected.filter((each) => each !== id) : [...selected, id]);
  return (
    <fieldset>
      <legend>{text.order}</legend>
      {!query.data &&
        (query.error ? (
          <Refusal problem={query.error} again={() => void query.refetch()} />
        ) : (
          <Waiting rows={2} what={common.recordings.loading} />
        ))}
      {query.data && rows.length === 0 && <p class="soft">{text.noRecordings}</p>}
      <div class="picker">
        {rows.map(({ id, title, detail, restriction }) => {
          const place = selected.indexOf(id) + 1;
          return (
            <label key={id} class="choice">
              <input
                type="checkbox"
                checked={place > 0}
                disabled={place === 0 && selected.length >= RECORDINGS_MAX}
                onChange={() => toggle(id)}
              />
              <span>
                <strong>{place > 0 ? `${place}. ${title}` : title}</strong>
                <span class="soft">{detail}</span>
              </span>
              {restriction && <State is={restriction} tone="plain" />}
            </label>
          );
        })}
        <More query={query} />
      </div>
      {restrictedIds.length > 0 && (
        <Consent key={restrictedIds.join()} isGiven={restrictedIds.every((id) => consented.includes(id))} />
      )}
    </fieldset>
  );
}

function Consent({ isGiven }: { isGiven: boolean }): JSX.Element {
  return (
    <>
      <label class="check">
        <input name="allow_private" type="checkbox" required defaultChecked={isGiven} /> {text.allowPrivate}
      </label>
      <p class="soft">{text.allowPrivateMeans}</p>
    </>
  );
}

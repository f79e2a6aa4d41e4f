/** A stream's recordings: watch, download, rename, delete, and start recording. */
import { useInfiniteQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, useWho } from "../../api/keystone";
import { queries } from "../../api/queries";
import { recordings } from "../../api/recordings";
import type { Recording, Stream } from "../../api/schema";
import { recordingAt } from "../../play/urls";
import { common } from "../../text/common";
import { eventTexts } from "../../text/event";
import { studio } from "../../text/studio";
import { Confirm, Dialog, FormEnd } from "../../ui/dialog";
import { Download } from "../../ui/download";
import { useEditing } from "../../ui/editing";
import { Refusal } from "../../ui/notice";
import { Empty, More, State, VisibilityTag, Waiting } from "../../ui/parts";
import { Length, RecordingPicture, usePlayToken } from "../../ui/recordings";
import { day, size } from "../../ui/time";
import { useWork } from "../../ui/work";
import { ClipLinks } from "../clips/links";
import { watchWith } from "../event/link";
import { Withdraw } from "../event/withdraw";
import { Expired, useExpired } from "./expired";
import { KeepMark, Storage } from "./retention";

type Asking = { what: "rename" | "delete" | "visibility" | "withdraw"; recording: Recording };

const pathOf = ({ stream, id }: Recording) => ({ stream, recording: id });

export function Recordings({ stream }: { stream: Stream }): JSX.Element {
  const text = studio.recordings;
  const who = useWho();
  const token = usePlayToken(stream.id, true);
  const query = useInfiniteQuery(recordings(stream.id, who.phase === "in" ? who.user.id : ""));
  const expired = useExpired(stream.id);
  const [asking, setAsking] = useState<Asking>();
  const changed = () => void queries.invalidateQueries({ queryKey: ["recordings", stream.id] });
  const close = () => {
    setAsking(undefined);
    changed();
  };
  if (query.data === undefined || !token.ready)
    return query.error ? (
      <Refusal problem={query.error} again={() => void query.refetch()} />
    ) : (
      <Waiting what={common.recordings.loading} />
    );
  const all = query.data.pages.flatMap((page) => page.items);
  const running = all.find(({ state }) => state === "recording");
  return (
    <div class="stack">
      {stream.live && <Now stream={stream} running={running} onChanged={changed} />}
      {(all.length > 0 || expired.items.length > 0 || stream.record) && <Storage stream={stream.id} />}
      <Expired stream={stream.id} {...expired} onDelete={(recording) => setAsking({ what: "delete", recording })} />
      <ClipLinks stream={stream.id} panel />
      {all.length === 0 && (
        <Empty icon="live" title={text.none}>
          <p>{stream.record ? text.noneYet : text.off}</p>
          {!stream.record && (
            <a class="button primary" href={`/streams/${stream.id}/settings`}>
              {common.settings}
            </a>
          )}
        </Empty>
      )}
      <ul class="rows recordings">
        {all.map((one) => (
          <Row
            key={one.id}
            stream={stream}
            recording={one}
            token={token.value}
            onAsk={(what) => setAsking({ what, recording: one })}
          />
        ))}
      </ul>
      <More query={query} />
      {asking?.what === "rename" && <Rename recording={asking.recording} onClose={close} />}
      {asking?.what === "visibility" && (
        <ChangeVisibility stream={stream} recording={asking.recording} onClose={close} />
      )}
      {asking?.what === "withdraw" && <Withdraw stream={stream} recording={asking.recording} onClose={close} />}
      {asking?.what === "delete" && (
        <Confirm
          title={studio.settings.deleteAsk(asking.recording.title)}
          verb={studio.settings.delete}
          act={() => call("DELETE /v1/streams/{stream}/recordings/{recording}", { path: pathOf(asking.recording) })}
          onClose={close}
        >
          <p>{studio.settings.final}</p>
        </Confirm>
      )}
    </div>
  );
}

interface RowProps {
  stream: Stream;
  recording: Recording;
  token: string | undefined;
  onAsk: (what: Asking["what"]) => void;
}

function Row({ stream, recording, token, onAsk }: RowProps): JSX.Element {
  const text = studio.recordings;
  const { title, state, gaps, bytes, problem, published_for } = recording;
  const href = `/watch/${recording.stream}/${recording.id}`;
  const playable = state !== "failed";
  return (
    <li class="panel recording">
      {playable && (
        <a href={href} class="card-picture" aria-label={text.watch(title)}>
          <RecordingPicture of={recording} token={token} />
        </a>
      )}
      <div class="grow">
        <p class="inline">
          <strong>{playable ? <a href={href}>{title}</a> : title}</strong>
          {state === "recording" && <State is={text.recording} tone="good" />}
          {!playable && <State is={text.failed} tone="bad" />}
          {published_for && <State is={eventTexts.replay.title} tone="good" />}
          {playable && recording.private && !published_for && <VisibilityTag of="private" />}
          {playable && recording.draft && <State is={eventTexts.replay.draft} tone="warn" />}
          {playable && gaps > 0 && <State is={text.gaps(gaps)} tone="warn" />}
        </p>
        <p class="soft">
          {day(recording.started_at)}
          {playable && (
            <>
              {" "}
              · <Length of={recording} />
            </>
          )}
          {bytes > 0 && ` · ${text.stored(size(bytes))}`}
          {published_for && ` · ${eventTexts.replay.publishedFor[published_for].label}`}
        </p>
        {problem && <p class="bad-text">{text.problems[problem]}</p>}
      </div>
      <div class="inline">
        {playable && (
          <>
            <KeepMark recording={recording} />
            <Download class="button small" href={recordingAt(recording, "mp4", token)}>
              {common.recordings.download}
            </Download>
            <AccessActions stream={stream} recording={recording} onAsk={onAsk} />
            <button type="button" class="small" onClick={() => onAsk("rename")}>
              {text.rename}
            </button>
          </>
        )}
        <button type="button" class="small" aria-label={text.deleteWhat(title)} onClick={() => onAsk("delete")}>
          {studio.settings.delete}
        </button>
      </div>
    </li>
  );
}

function AccessActions({ stream, recording, onAsk }: Omit<RowProps, "token">): JSX.Element {
  const text = eventTexts.replay;
  if (!recording.draft && !recording.published_for)
    return (
      <button type="button" class="small" onClick={() => onAsk("visibility")}>
        {visibilityChange(stream, recording).verb}
      </button>
    );
  return (
    <>
      <a
        class="button small"
        href={
          recording.part_of ? watchWith(stream.id, { replay: recording.id }) : `/watch/${stream.id}/${recording.id}`
        }
      >
        {recording.published_for ? text.edit : text.trim}
      </a>
      {recording.published_for && (
        <button type="button" class="small" onClick={() => onAsk("withdraw")}>
          {text.withdraw}
        </button>
      )}
    </>
  );
}

/** On a private stream, making a recording private has no effect until the stream itself stops being private. */
function visibilityChange({ visibility }: Stream, recording: Recording): { verb: string; means: string } {
  const text = studio.recordings;
  if (recording.private) return { verb: text.publish, means: text.publishMeans(common.visibility[visibility].label) };
  if (visibility === "private")
    return { verb: eventTexts.replay.keepPrivate, means: eventTexts.replay.keepPrivateMeans };
  return { verb: text.makePrivate, means: common.visibility.private.means };
}

function ChangeVisibility({
  stream,
  recording,
  onClose,
}: {
  stream: Stream;
  recording: Recording;
  onClose: () => void;
}): JSX.Element {
  const { verb, means } = visibilityChange(stream, recording);
  const body = { private: !recording.private };
  return (
    <Confirm
      title={recording.title}
      verb={verb}
      act={() => call("PATCH /v1/streams/{stream}/recordings/{recording}", { path: pathOf(recording), body })}
      onClose={onClose}
    >
      <p>{means}</p>
    </Confirm>
  );
}

/** Whether the broadcast that began at `since` is being recorded, and why its recording stopped. */
export function RecordingStatus({ stream, since }: { stream: Stream; since: string }): JSX.Element {
  const text = studio.recordings;
  const who = useWho();
  const { data, error, refetch } = useInfiniteQuery(recordings(stream.id, who.phase === "in" ? who.user.id : ""));
  const items = data?.pages[0]?.items;
  if (!items) return error ? <Refusal problem={error} /> : <Waiting rows={1} what={common.recordings.loading} />;
  const running = items.find(({ state }) => state === "recording");
  const latest = running ?? items.find(({ started_at }) => Date.parse(started_at) >= Date.parse(since));
  return (
    <div class="panel recording">
      <p class="inline grow">
        <State is={running ? text.recording : text.notRecording} tone={running ? "good" : "plain"} />
        {running && <Length of={running} />}
        {latest?.problem && <span class="bad-text">{text.problems[latest.problem]}</span>}
      </p>
      {(stream.live || running) && <Now stream={stream} running={running} onChanged={() => void refetch()} />}
    </div>
  );
}

/** Starts or stops recording a live stream. */
function Now({
  stream,
  running,
  onChanged,
}: {
  stream: Stream;
  running: Recording | undefined;
  onChanged: () => void;
}): JSX.Element {
  const { busy, problem, run } = useWork();
  const turn = () =>
    running
      ? call("POST /v1/streams/{stream}/recordings/{recording}:stop", { path: pathOf(running) })
      : call("POST /v1/streams/{stream}/recordings", { path: { stream: stream.id } });
  return (
    <div>
      <button
        type="button"
        class={running ? undefined : "primary"}
        disabled={busy}
        onClick={() => void run(turn).then(onChanged)}
      >
        {running ? studio.recordings.stop : studio.recordings.start}
      </button>
      <Refusal problem={problem} />
    </div>
  );
}

function Rename({ recording, onClose }: { recording: Recording; onClose: () => void }): JSX.Element {
  const work = useWork();
  const { form, loaded, changes } = useEditing(recording, (fields) => ({
    title: String(new FormData(fields).get("title") ?? "").trim(),
  }));
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const body = changes();
    const path = pathOf(recording);
    if (!body || (await work.run(() => call("PATCH /v1/streams/{stream}/recordings/{recording}", { path, body }))))
      onClose();
  };
  return (
    <Dialog title={studio.recordings.rename} onClose={onClose}>
      <form ref={form} onSubmit={(event) => void submit(event)}>
        <label>
          {studio.streams.title}
          <input name="title" required maxLength={120} pattern=".*\S.*" defaultValue={loaded.title} />
        </label>
        <FormEnd work={work} verb={studio.settings.save} onClose={onClose} />
      </form>
    </Dialog>
  );
}

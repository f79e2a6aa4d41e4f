/** Loads, saves and discards the form of a stream's settings, which other managers may be editing too. */
import { useEffect, useRef, useState } from "preact/hooks";
import { Problem } from "../../../rtc/src/problem";
import { call } from "../../api/keystone";
import type { Stream, UpdateStream } from "../../api/schema";
import { type Edit, hasDraft, useDraft } from "../../ui/draft";
import { isSame, useEditing } from "../../ui/editing";
import { useSite } from "../../ui/site";
import { useWork } from "../../ui/work";
import { changed } from "./changed";
import { detailsOf } from "./details";
import { fieldsOf } from "./fields";
import { ladderOf } from "./ladder";
import { latencyOf } from "./latency";
import { videoOf } from "./video-mode";
import { viewerCountsOf } from "./viewer-counts";

/** The settings that `access_version` covers, and the names of their fields. */
const ACCESS_SETTINGS = ["visibility", "audience", "allowed_sites", "max_viewers", "review_recordings"];
const ACCESS_FIELDS = ["visibility", "audience", "groups", "users", "sites", "max_viewers", "review"];

const isOfAccess = ({ name }: Edit): boolean => ACCESS_FIELDS.includes(name);

function settingsOf(form: HTMLFormElement, loaded: Stream): UpdateStream {
  const data = new FormData(form);
  return {
    ...fieldsOf(data, loaded),
    ...detailsOf(data),
    ...viewerCountsOf(data),
    ...ladderOf(form),
    ...videoOf(form),
    ...latencyOf(form),
    slate: data.has("slate"),
    real_time: data.has("real_time"),
  };
}

function withPrecondition(changes: UpdateStream, edits: Edit[], loaded: Stream): UpdateStream {
  if (!ACCESS_SETTINGS.some((name) => name in changes)) return changes;
  // A draft outlives a reload, so its edits may be older than the loaded values.
  const older = edits.find((edit) => isOfAccess(edit) && edit.version !== loaded.access_version);
  return { ...changes, if_access_version: older?.version ?? loaded.access_version };
}

export function useSettingsForm(stream: Stream, draftKey: string) {
  const editing = useEditing(stream, settingsOf);
  const { loaded, load } = editing;
  const draft = useDraft(draftKey, editing, loaded.access_version);
  const work = useWork();
  const [outcome, setOutcome] = useState<"saved" | "failed">();
  const path = { stream: stream.id };
  // The site's features decide which fields there are.
  const site = useSite();
  const loadedSite = useRef(site);
  useEffect(() => {
    const isOutdated = stream.updated_at !== loaded.updated_at || site !== loadedSite.current;
    loadedSite.current = site;
    if (isOutdated && !hasDraft(draftKey)) load(stream);
  }, [stream.updated_at, site]);

  const showPresentAccess = async (): Promise<void> => {
    const present = await call("GET /v1/streams/{stream}", { path });
    draft.drop(isOfAccess);
    load(present);
    document.getElementById("access")?.scrollIntoView();
  };
  const send = async (): Promise<void> => {
    const edits = draft.edits();
    const changes = editing.changes();
    const body = changes && withPrecondition(changes, edits, loaded);
    try {
      const saved = body ? await call("PATCH /v1/streams/{stream}", { path, body }) : stream;
      // What was typed during the request is still unsaved.
      draft.drop((edit) => edits.some((sent) => isSame(sent, edit)));
      load(saved);
    } catch (problem) {
      if (problem instanceof Problem && problem.code === "access-changed") await showPresentAccess();
      throw problem;
    }
  };
  const save = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    setOutcome((await work.run(send)) ? "saved" : "failed");
    await changed(stream.id);
  };
  const discard = (): void => {
    draft.drop(() => true);
    setOutcome(undefined);
    load(stream);
  };
  return { editing, draft, work, outcome, save, discard };
}

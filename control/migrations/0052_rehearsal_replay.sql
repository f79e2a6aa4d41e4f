-- Announcements, rehearsals, draft recordings and replays (docs/access.md).

ALTER TABLE streams
    ADD COLUMN summary            text,
    ADD COLUMN duration_minutes   integer,
    ADD COLUMN rehearsal          boolean NOT NULL DEFAULT false,
    -- When the stream last had media before it went live.
    ADD COLUMN rehearsal_media_at timestamptz,
    ADD COLUMN review_recordings  boolean NOT NULL DEFAULT false,
    -- It counts only while that recording exists and is published.
    ADD COLUMN replay_id          uuid;
CREATE INDEX streams_scheduled ON streams (starts_at) WHERE starts_at IS NOT NULL AND deleted_at IS NULL;

ALTER TABLE recordings
    ADD COLUMN draft         boolean NOT NULL DEFAULT false,
    -- The part that viewers get, as offsets. NULL: all of it.
    ADD COLUMN trim_from_ms  bigint,
    ADD COLUMN trim_to_ms    bigint,
    -- Earlier media belongs to a rehearsal. Unix milliseconds.
    ADD COLUMN not_before_ms bigint NOT NULL DEFAULT 0;

-- As `proto::access::Rehearsal`.
CREATE FUNCTION rehearsal_of(s streams) RETURNS jsonb LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object('rehearsal', s.rehearsal, 'rehearsal_media_ms', (extract(epoch FROM s.rehearsal_media_at) * 1000)::int8)
$$;

-- As `Rehearsal::not_before_ms` without a token; a test compares them. NULL during a rehearsal.
CREATE FUNCTION audience_from_ms(stream text) RETURNS bigint LANGUAGE sql STABLE AS $$
    SELECT coalesce((extract(epoch FROM rehearsal_media_at) * 1000)::int8 + 2000, 0) FROM streams WHERE id = stream AND NOT rehearsal
$$;

CREATE FUNCTION streams_go_live() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.rehearsal_media_at := (SELECT coalesce(ended_at, now()) FROM broadcasts WHERE stream_id = NEW.id ORDER BY started_at DESC LIMIT 1);
    NEW.replay_id := NULL;
    RETURN NEW;
END $$;
CREATE TRIGGER streams_go_live BEFORE UPDATE OF rehearsal ON streams FOR EACH ROW
    WHEN (OLD.rehearsal AND NOT NEW.rehearsal) EXECUTE FUNCTION streams_go_live();

CREATE FUNCTION streams_rehearsal() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    -- Its last segment can reach into the rehearsal.
    UPDATE recordings SET stopped_at = now(), draft = true
    WHERE stream_id = NEW.id AND stopped_at IS NULL AND (NEW.rehearsal OR started_at < now());
    IF NOT NEW.rehearsal THEN
        UPDATE broadcasts SET public = (NEW.visibility = 'public') WHERE stream_id = NEW.id AND (ended_at IS NULL OR interrupted);
        IF FOUND AND NEW.record THEN
            INSERT INTO recordings (stream_id, title) VALUES (NEW.id, NEW.title) ON CONFLICT DO NOTHING;
        END IF;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER streams_rehearsal AFTER UPDATE OF rehearsal ON streams FOR EACH ROW
    WHEN (OLD.rehearsal <> NEW.rehearsal) EXECUTE FUNCTION streams_rehearsal();

CREATE OR REPLACE FUNCTION broadcasts_public() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.public := (SELECT visibility = 'public' AND NOT rehearsal FROM streams WHERE id = NEW.stream_id);
    RETURN NEW;
END $$;

-- No statement can start a recording during a rehearsal.
CREATE FUNCTION recordings_audience() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    SELECT audience_from_ms(id), NEW.draft OR review_recordings INTO NEW.not_before_ms, NEW.draft FROM streams WHERE id = NEW.stream_id;
    RETURN CASE WHEN NEW.not_before_ms IS NOT NULL THEN NEW END;
END $$;
CREATE TRIGGER recordings_audience BEFORE INSERT ON recordings FOR EACH ROW EXECUTE FUNCTION recordings_audience();

-- Under review, whatever is not published is a draft: earlier tests, and recordings that are made private again.
CREATE FUNCTION streams_review() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE recordings SET draft = true WHERE stream_id = NEW.id AND NOT draft AND (private OR stopped_at IS NULL);
    RETURN NULL;
END $$;
CREATE TRIGGER streams_review AFTER UPDATE OF review_recordings ON streams FOR EACH ROW
    WHEN (NEW.review_recordings AND NOT OLD.review_recordings) EXECUTE FUNCTION streams_review();

CREATE FUNCTION recordings_unpublished() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.draft := NEW.draft OR (SELECT review_recordings FROM streams WHERE id = NEW.stream_id);
    RETURN NEW;
END $$;
CREATE TRIGGER recordings_unpublished BEFORE UPDATE OF private ON recordings FOR EACH ROW
    WHEN (NEW.private AND NOT OLD.private) EXECUTE FUNCTION recordings_unpublished();

-- A programme needs consent to play a draft in public, or a trimmed recording, which it plays whole.
CREATE OR REPLACE FUNCTION needs_token(recording uuid) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT r.private OR r.draft OR s.visibility = 'private' OR coalesce(r.trim_from_ms, 0) > 0 OR r.trim_to_ms IS NOT NULL
    FROM recordings r JOIN streams s ON s.id = r.stream_id WHERE r.id = recording
$$;

-- Viewers can rewind in the drafts of the running broadcast, back to when it went live.
CREATE FUNCTION can_rewind(stream text, started timestamptz, stopped timestamptz) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT NOT rehearsal AND started >= coalesce(rehearsal_media_at, '-infinity') AND (stopped IS NULL OR EXISTS (
        SELECT 1 FROM (SELECT * FROM broadcasts WHERE stream_id = stream ORDER BY started_at DESC LIMIT 1) b
        WHERE (b.ended_at IS NULL OR b.interrupted) AND b.started_at < stopped))
    FROM streams WHERE id = stream
$$;

-- Whether only managers may play a recording.
CREATE FUNCTION recording_is_withheld(r recordings) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT r.draft AND NOT can_rewind(r.stream_id, r.started_at, r.stopped_at)
$$;

-- Whether a caller who may see the stream also sees this recording. `audience` is `owner`, `token` or `public`.
CREATE FUNCTION recording_is_visible(r recordings, audience text) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT r.deleted_at IS NULL AND (audience = 'owner' OR (
        (r.finished_at IS NULL OR r.duration_ms > 0) AND (audience = 'token' OR NOT r.private) AND NOT recording_is_withheld(r)))
$$;

-- The `audience` of a valid token. Previews, whose ids begin with "preview", and downloads are for managers.
CREATE FUNCTION token_audience(jti uuid) RETURNS text LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN jti IS NULL THEN 'public'
        WHEN substr(uuid_send(jti), 1, 7) = 'preview'::bytea OR EXISTS (SELECT 1 FROM downloads WHERE token = jti) THEN 'owner'
        ELSE 'token' END
$$;

-- As `proto::api::Trim`.
CREATE FUNCTION recording_trim(r recordings) RETURNS jsonb LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN r.trim_from_ms > 0 OR r.trim_to_ms IS NOT NULL THEN
        jsonb_build_object('from_ms', coalesce(r.trim_from_ms, 0), 'to_ms', r.trim_to_ms) END
$$;

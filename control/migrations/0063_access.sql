-- Facts for the access rule, which is `proto::access::decide` (docs/access.md). Version 0.4 reads each new state as closed.
-- Only 0.4 calls the functions that decide access here: manages, may_watch, may_download_stream, token_audience, can_rewind,
-- recording_is_withheld and recording_is_visible.

ALTER TABLE streams
    -- When the stream last had media before it got its audience, and before review began.
    ADD COLUMN audience_media_at timestamptz,
    ADD COLUMN review_media_at   timestamptz;

-- A trigger, so that these are also recorded when 0.4 makes the change.
CREATE FUNCTION streams_periods() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    media_at timestamptz := (SELECT coalesce(ended_at, now()) FROM broadcasts WHERE stream_id = NEW.id ORDER BY started_at DESC LIMIT 1);
BEGIN
    IF OLD.audience IS NULL AND NEW.audience IS NOT NULL THEN
        NEW.audience_media_at := media_at;
    END IF;
    IF NEW.review_recordings AND NOT OLD.review_recordings THEN
        NEW.review_media_at := media_at;
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER streams_periods BEFORE UPDATE OF audience, review_recordings ON streams FOR EACH ROW EXECUTE FUNCTION streams_periods();

ALTER TABLE recordings
    -- For whom it was published as a replay. NULL if 0.4 published it.
    ADD COLUMN published_for      text CHECK (published_for IN ('audience', 'everyone')),
    -- A rehearsal stopped it, and its last segment can reach into that.
    ADD COLUMN ends_in_rehearsal  boolean NOT NULL DEFAULT false,
    -- When it was withdrawn as a replay. Its age counts from here.
    ADD COLUMN retained_from      timestamptz,
    -- A manager's change put it beyond the stream's size limit, so that limit does not cut its grace period short.
    ADD COLUMN is_spared          boolean NOT NULL DEFAULT false,
    -- When retention hid it. 0.4 then sees a kept draft with an empty trim, which it neither plays nor erases.
    ADD COLUMN expired_at         timestamptz,
    -- What `draft` and `trim_to_ms` were before.
    ADD COLUMN expired_draft      boolean,
    ADD COLUMN expired_trim_to_ms bigint;
CREATE INDEX recordings_expired ON recordings (expired_at) WHERE expired_at IS NOT NULL AND deleted_at IS NULL;

-- Only publishing a replay sets `trim_from_ms`.
UPDATE recordings r SET published_for = CASE WHEN s.visibility = 'private' THEN 'audience' ELSE 'everyone' END
FROM streams s WHERE s.id = r.stream_id AND r.trim_from_ms IS NOT NULL AND NOT r.draft AND NOT r.private;

UPDATE recordings r SET ends_in_rehearsal = true
FROM audit_log l WHERE r.draft AND l.action = 'stream.rehearse' AND l.target = 'stream/' || r.stream_id AND l.at = r.stopped_at;

-- In 0.4, an account's own token opens every private recording. So on a stream with a replay for the audience, only members get and keep one.
CREATE OR REPLACE FUNCTION may_watch(stream text, account uuid) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (
        SELECT 1 FROM streams s, users u WHERE s.id = stream AND s.deleted_at IS NULL AND u.id = account AND u.disabled_at IS NULL AND (
            NOT EXISTS (SELECT 1 FROM blocked_viewers WHERE stream_id = stream AND user_id = account) AND (
                s.visibility <> 'private' AND NOT EXISTS (
                    SELECT 1 FROM recordings WHERE stream_id = stream AND published_for = 'audience' AND private AND deleted_at IS NULL)
                OR s.audience -> 'signed_in' = 'true'
                OR u.company_subject IS NOT NULL AND s.audience -> 'groups' ?| u.sso_groups
                OR (s.listed_since ->> lower(u.email))::timestamptz > coalesce(u.email_claimed_at, '-infinity'))
            OR u.role = 'admin' OR manages(stream, account)));
END $$;

-- The last check of retention, and its pause. At most one row.
CREATE TABLE recording_expiry (
    singleton  boolean PRIMARY KEY DEFAULT true CHECK (singleton),
    checked_at timestamptz NOT NULL,
    -- The transaction that wrote this row. In a restored dump, it differs from `xmin`.
    written_by text NOT NULL,
    reason     text,
    since      timestamptz
);

-- Managers who have not accepted yet.
CREATE TABLE manager_offers (
    stream_id text NOT NULL REFERENCES streams (id) ON DELETE CASCADE,
    user_id   uuid NOT NULL REFERENCES users (id) ON DELETE CASCADE,
    added_at  timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (stream_id, user_id)
);
CREATE INDEX manager_offers_user ON manager_offers (user_id);

-- Links to an interval of a stream's recordings. Revoking one deletes its row.
CREATE TABLE clips (
    id         uuid PRIMARY KEY,
    stream_id  text NOT NULL REFERENCES streams (id) ON DELETE CASCADE,
    made_by    uuid NOT NULL,
    code_hash  text NOT NULL UNIQUE,
    title      text NOT NULL,
    starts_at  timestamptz NOT NULL,
    ends_at    timestamptz NOT NULL,
    created_at timestamptz NOT NULL DEFAULT now(),
    expires_at timestamptz NOT NULL
);
CREATE INDEX clips_of ON clips (stream_id, created_at DESC, id DESC);

-- Who chose a programme's recordings. NULL: the stream's owner.
ALTER TABLE sources ADD COLUMN made_by uuid;

-- The length that a recording has in a programme, or had until it expired.
CREATE FUNCTION trimmed_ms(r recordings) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT greatest(least(r.duration_ms, CASE WHEN r.expired_at IS NULL THEN r.trim_to_ms ELSE r.expired_trim_to_ms END) - coalesce(r.trim_from_ms, 0), 0)
$$;

-- A programme now plays each recording within its trim.
CREATE OR REPLACE FUNCTION withdraw_recording(source uuid, recording uuid) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    programme sources;
    elapsed_ms bigint;
    shift_ms bigint;
BEGIN
    SELECT * INTO programme FROM sources WHERE id = source AND recording = ANY (recordings) FOR UPDATE;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    elapsed_ms := greatest(extract(epoch FROM now() - programme.start_at) * 1000, 0);
    -- The completed rounds of a loop, plus what the current round has played of this recording.
    SELECT elapsed_ms - min(position_ms) + sum(least(greatest(position_ms - begin_ms, 0), length_ms)) INTO shift_ms FROM (
        SELECT r.id, length_ms, sum(length_ms) OVER (ORDER BY place) - length_ms AS begin_ms,
               CASE WHEN programme.repeats THEN elapsed_ms % greatest(sum(length_ms) OVER (), 1) ELSE elapsed_ms END AS position_ms
        FROM unnest(programme.recordings) WITH ORDINALITY AS listed (id, place) JOIN recordings r ON r.id = listed.id, trimmed_ms(r) length_ms
    ) slots WHERE id = recording;
    UPDATE sources SET start_at = start_at + shift_ms * interval '1 millisecond', recordings = array_remove(recordings, recording),
        consented = array_remove(consented, recording), withdrawn = withdrawn || recording
    WHERE id = source;
END $$;

-- A download token is withdrawn for one stream by removing that from `streams`. Its `credential` then becomes a random id, which ends the token for
-- version 0.4 and makes room for a new one. `requested_with` keeps the sign-in or API key for the other streams.
ALTER TABLE downloads ADD COLUMN made_by uuid, ADD COLUMN requested_with uuid, ADD COLUMN streams text[] NOT NULL DEFAULT '{}';

-- Rollovers, recordings that resume, retention per stream, and the timeline.

ALTER TABLE recordings
    -- Exempt from retention.
    ADD COLUMN keep boolean NOT NULL DEFAULT false,
    -- Identifies its series within the stream. NULL for the first recording of a series.
    ADD COLUMN series_started_at timestamptz,
    -- A rollover started it, and the recording that its own rollover started.
    ADD COLUMN continues boolean NOT NULL DEFAULT false,
    ADD COLUMN next uuid,
    -- It began under a release that would never have ended or expired it, so its rollover sets `keep`.
    ADD COLUMN predates_rollover boolean NOT NULL DEFAULT true;
ALTER TABLE recordings ALTER COLUMN predates_rollover SET DEFAULT false;
CREATE INDEX recordings_timeline ON recordings (stream_id, coalesce(stopped_at, 'infinity')) WHERE deleted_at IS NULL;
CREATE INDEX recordings_expiry ON recordings (stream_id, finished_at) WHERE deleted_at IS NULL AND NOT keep;
CREATE INDEX recordings_recent ON recordings (coalesce(stopped_at, 'infinity')) WHERE deleted_at IS NULL;

ALTER TABLE recording_edges ADD COLUMN store_room_bytes bigint;

CREATE TABLE recording_retention (
    stream_id text PRIMARY KEY REFERENCES streams (id) ON DELETE CASCADE,
    days      integer CHECK (days > 0),
    max_bytes bigint CHECK (max_bytes > 0)
);

CREATE FUNCTION time_to_ms(moment timestamptz) RETURNS bigint LANGUAGE sql STABLE AS $$
    SELECT floor(extract(epoch FROM moment)::numeric * 1000)::int8
$$;
CREATE FUNCTION ms_to_time(ms bigint) RETURNS timestamptz LANGUAGE sql STABLE AS $$
    SELECT to_timestamp(ms / 1000) + ms % 1000 * interval '1 millisecond'
$$;

-- Continuous media in the store, in Unix milliseconds. The spans that different edges report can overlap.
CREATE TABLE recording_spans (
    recording_id uuid NOT NULL REFERENCES recordings (id) ON DELETE CASCADE,
    from_ms      bigint NOT NULL,
    until_ms     bigint NOT NULL,
    PRIMARY KEY (recording_id, from_ms)
);

-- Times in which a broadcast went on after its recording had stopped.
CREATE TABLE recording_pauses (
    id                bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    stream_id         text NOT NULL REFERENCES streams (id) ON DELETE CASCADE,
    broadcast_id      uuid NOT NULL,
    reason            text NOT NULL,
    started_at        timestamptz NOT NULL,
    ended_at          timestamptz,
    -- Whether recording starts again by itself, and what it inherits then.
    resumes           boolean NOT NULL,
    series_started_at timestamptz NOT NULL,
    private           boolean NOT NULL
);
CREATE INDEX recording_pauses_of ON recording_pauses (stream_id, started_at);
CREATE UNIQUE INDEX recording_pauses_open ON recording_pauses (stream_id) WHERE ended_at IS NULL;

-- Whether the recording is private for another reason than that its stream was.
CREATE FUNCTION recording_stays_private(r recordings) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT r.private AND visibility <> 'private' AND (private_media_at > r.started_at - interval '40 seconds') IS NOT TRUE
    FROM streams WHERE id = r.stream_id
$$;

CREATE FUNCTION pause_recording(r recordings) RETURNS void LANGUAGE sql AS $$
    INSERT INTO recording_pauses (stream_id, broadcast_id, reason, started_at, resumes, series_started_at, private)
    SELECT s.id, b.id, CASE WHEN lacks_room THEN r.problem ELSE 'stopped' END, r.stopped_at,
        lacks_room OR (s.record AND r.deleted_at IS NOT NULL), coalesce(r.series_started_at, r.started_at), recording_stays_private(r)
    FROM streams s JOIN broadcasts b ON b.stream_id = s.id, coalesce(r.problem IN ('disk_full', 'quota_exceeded'), false) AS lacks_room
    WHERE s.id = r.stream_id AND s.deleted_at IS NULL AND (b.ended_at IS NULL OR b.interrupted) AND b.started_at <= r.stopped_at
    ON CONFLICT DO NOTHING
$$;

CREATE FUNCTION recordings_pauses() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.stopped_at IS NULL THEN
        UPDATE recording_pauses SET ended_at = now() WHERE stream_id = NEW.stream_id AND ended_at IS NULL;
    ELSE
        PERFORM pause_recording(NEW);
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER recordings_paused AFTER UPDATE OF stopped_at ON recordings FOR EACH ROW
    WHEN (OLD.stopped_at IS NULL AND NEW.stopped_at IS NOT NULL AND NEW.next IS NULL) EXECUTE FUNCTION recordings_pauses();
CREATE TRIGGER recordings_resumed AFTER INSERT ON recordings FOR EACH ROW
    WHEN (NEW.stopped_at IS NULL) EXECUTE FUNCTION recordings_pauses();

-- A recording that was stopped by hand during the current broadcast stays stopped.
SELECT pause_recording(r) FROM recordings r
WHERE stopped_at IS NOT NULL AND id IN (SELECT DISTINCT ON (stream_id) id FROM recordings ORDER BY stream_id, started_at DESC);

CREATE FUNCTION streams_record_changed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.record THEN
        INSERT INTO recordings (stream_id, title)
        SELECT NEW.id, NEW.title FROM broadcasts WHERE stream_id = NEW.id AND (ended_at IS NULL OR interrupted) LIMIT 1
        ON CONFLICT DO NOTHING;
    ELSE
        UPDATE recordings SET stopped_at = now() WHERE stream_id = NEW.id AND stopped_at IS NULL;
        UPDATE recording_pauses SET resumes = false WHERE stream_id = NEW.id AND ended_at IS NULL;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER streams_record_changed AFTER UPDATE OF record ON streams FOR EACH ROW
    WHEN (OLD.record <> NEW.record) EXECUTE FUNCTION streams_record_changed();

-- Ends a recording at `cut` and starts the next one there, under the same lease. Only the edge with the lease can do so, and only once.
CREATE FUNCTION roll_over(recording uuid, holder text, cut timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    stream streams;
    ended  recordings;
BEGIN
    -- Without this lock, a concurrent change of the stream's visibility would miss the new recording.
    SELECT * INTO stream FROM streams WHERE id = (SELECT stream_id FROM recordings WHERE id = recording) FOR SHARE;
    UPDATE recordings SET stopped_at = cut, next = gen_random_uuid(), keep = keep OR predates_rollover
    WHERE id = recording AND edge = holder AND stopped_at IS NULL AND started_at < cut
      AND EXISTS (SELECT 1 FROM claims WHERE stream_id = stream.id AND state = 'live')
    RETURNING * INTO ended;
    IF FOUND THEN
        INSERT INTO recordings (id, stream_id, title, started_at, series_started_at, continues, private, edge, turn, lease_until)
        VALUES (ended.next, stream.id, stream.title, cut, coalesce(ended.series_started_at, ended.started_at), true,
            recording_stays_private(ended) OR (stream.private_media_at > cut - interval '40 seconds') IS TRUE, holder, 1, ended.lease_until);
    END IF;
END $$;

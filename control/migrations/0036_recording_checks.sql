-- What publishers sent and recordings lack, the operator's choice of a store, and private recordings of version 0.1.

-- Separate from `problem`, because version 0.2 cannot read a value that it does not know.
ALTER TABLE recordings ADD COLUMN missing_track text CHECK (missing_track IN ('video_missing', 'audio_missing'));

-- How far a publisher's edge has compared the publisher with its segments. Times are Unix milliseconds.
CREATE TABLE recording_checks (
    recording_id uuid NOT NULL REFERENCES recordings (id) ON DELETE CASCADE,
    session_id   uuid NOT NULL,
    checked_ms   bigint NOT NULL,
    -- When the newest frame of each track arrived that a segment has.
    audio_ms     bigint,
    video_ms     bigint,
    -- The date of the newest segment that belongs to the recording.
    segment_ms   bigint,
    -- Nothing more of this publisher belongs to the recording.
    closed       boolean NOT NULL,
    -- No other edge was recording, so unsaved segments existed only at the publisher's edge.
    only_copy    boolean NOT NULL,
    reported_at  timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (recording_id, session_id)
) WITH (fillfactor = 50);

-- Frames that are in no segment, by when they arrived.
CREATE TABLE recording_holes (
    recording_id uuid NOT NULL REFERENCES recordings (id) ON DELETE CASCADE,
    video        boolean NOT NULL,
    from_ms      bigint NOT NULL,
    until_ms     bigint NOT NULL,
    PRIMARY KEY (recording_id, video, from_ms)
);

-- Whether a publisher's edge that still reports has yet to reach the recording's stop. It gives up a frame after 30 s.
CREATE FUNCTION recording_awaits_check(recording uuid, stopped_at timestamptz) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT (stopped_at > now() - interval '60 seconds') IS TRUE AND EXISTS (
        SELECT 1 FROM recording_checks WHERE recording_id = recording AND NOT closed AND reported_at > now() - interval '10 seconds')
$$;

CREATE OR REPLACE FUNCTION recordings_event() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO events (type, subject, data) VALUES (
        CASE WHEN NEW.duration_ms = 0 THEN 'recording.failed' ELSE 'recording.ready' END, 'stream/' || NEW.stream_id,
        jsonb_strip_nulls(jsonb_build_object(
            'recording', id_text(NEW.id), 'stream', NEW.stream_id, 'title', NEW.title, 'started_at', time_text(NEW.started_at),
            'duration_ms', NEW.duration_ms, 'bytes', NEW.bytes, 'gaps', NEW.gaps, 'problem', coalesce(NEW.problem, NEW.missing_track))));
    RETURN NULL;
END $$;

-- The marker of the store that the edge sees.
ALTER TABLE recording_edges ADD COLUMN marker text;

-- Recordings from before migration 27 followed their stream's visibility. Those that an owner has published since stay published.
UPDATE recordings r SET private = true FROM streams s
WHERE s.id = r.stream_id AND s.visibility = 'private' AND NOT r.private
  AND r.started_at < (SELECT applied_on::timestamptz FROM refinery_schema_history WHERE version = 27)
  AND id_text(r.id) NOT IN (SELECT detail ->> 'recording' FROM audit_log WHERE action = 'recording.publish' AND detail ? 'recording');

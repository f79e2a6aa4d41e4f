-- A programme is a source that plays recordings. Triggers keep it in step with them, whichever statement or release changes one.

ALTER TABLE sources
    -- Counts how often it was set.
    ADD COLUMN revision   bigint NOT NULL DEFAULT 0,
    -- Private recordings that it may play.
    ADD COLUMN consented  uuid[] NOT NULL DEFAULT '{}',
    -- Removed from `recordings`, because they were deleted or are private.
    ADD COLUMN withdrawn  uuid[] NOT NULL DEFAULT '{}',
    -- Those whose files its edge cannot read.
    ADD COLUMN unreadable uuid[] NOT NULL DEFAULT '{}';
CREATE INDEX sources_recordings ON sources USING gin (recordings);

CREATE FUNCTION needs_token(recording uuid) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT r.private OR s.visibility = 'private' FROM recordings r JOIN streams s ON s.id = r.stream_id WHERE r.id = recording
$$;

-- Existing programmes stay on air.
UPDATE sources SET consented = ARRAY(SELECT DISTINCT listed FROM unnest(recordings) listed WHERE needs_token(listed));

-- Removes a recording from a programme, and moves the start so that the clock still points at the frame that is on air.
CREATE FUNCTION withdraw_recording(source uuid, recording uuid) RETURNS void LANGUAGE plpgsql AS $$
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
    SELECT elapsed_ms - min(position_ms) + sum(least(greatest(position_ms - begin_ms, 0), duration_ms)) INTO shift_ms FROM (
        SELECT id, duration_ms, sum(duration_ms) OVER (ORDER BY place) - duration_ms AS begin_ms,
               CASE WHEN programme.repeats THEN elapsed_ms % greatest(sum(duration_ms) OVER (), 1) ELSE elapsed_ms END AS position_ms
        FROM unnest(programme.recordings) WITH ORDINALITY AS listed (id, place) JOIN recordings USING (id)
    ) slots WHERE id = recording;
    UPDATE sources SET start_at = start_at + shift_ms * interval '1 millisecond', recordings = array_remove(recordings, recording),
        consented = array_remove(consented, recording), withdrawn = withdrawn || recording
    WHERE id = source;
END $$;

-- `copy` was recorded while a programme with `original` was on air.
CREATE TABLE recording_copies (
    original uuid NOT NULL REFERENCES recordings (id) ON DELETE CASCADE,
    copy     uuid NOT NULL REFERENCES recordings (id) ON DELETE CASCADE,
    PRIMARY KEY (original, copy)
);
CREATE INDEX recording_copies_copy ON recording_copies (copy);

CREATE FUNCTION track_copies() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT 1 FROM sources WHERE stream_id = NEW.stream_id AND recordings <> '{}') THEN
        WITH added AS (
            INSERT INTO recording_copies (original, copy)
            SELECT played.id, running.id FROM sources s
            JOIN claims c ON c.stream_id = s.stream_id AND c.state = 'live' AND c.credential = s.credential
            JOIN recordings running ON running.stream_id = s.stream_id AND running.stopped_at IS NULL
            JOIN recordings played ON played.id = ANY (s.recordings)
            WHERE s.stream_id = NEW.stream_id ON CONFLICT DO NOTHING RETURNING *
        )
        UPDATE recordings SET private = true WHERE id IN (SELECT copy FROM added WHERE needs_token(original));
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER track_copies AFTER INSERT OR UPDATE ON claims FOR EACH ROW WHEN (NEW.state = 'live') EXECUTE FUNCTION track_copies();
CREATE TRIGGER track_copies AFTER INSERT ON recordings FOR EACH ROW EXECUTE FUNCTION track_copies();
CREATE TRIGGER track_copies AFTER INSERT OR UPDATE OF recordings ON sources FOR EACH ROW EXECUTE FUNCTION track_copies();

-- These recordings have become private: earlier consent lapses, only private streams keep playing them, and their copies become private.
CREATE FUNCTION hide_recordings(ids uuid[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    UPDATE sources SET consented = ARRAY(SELECT unnest(consented) EXCEPT SELECT unnest(ids)) WHERE recordings && ids;
    PERFORM withdraw_recording(s.id, listed) FROM sources s JOIN streams t ON t.id = s.stream_id, unnest(s.recordings) listed
    WHERE s.recordings && ids AND listed = ANY (ids) AND t.visibility <> 'private';
    UPDATE recordings SET private = true
    WHERE id IN (SELECT copy FROM recording_copies WHERE original = ANY (ids)) AND NOT private AND id <> ALL (ids);
END $$;

CREATE FUNCTION recordings_programmes() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.deleted_at IS NULL THEN
        PERFORM hide_recordings(ARRAY[NEW.id]);
    ELSE
        PERFORM withdraw_recording(id, NEW.id) FROM sources WHERE recordings @> ARRAY[NEW.id];
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER recordings_programmes AFTER UPDATE OF private, deleted_at ON recordings FOR EACH ROW
    WHEN (OLD.deleted_at IS NULL AND (NEW.deleted_at IS NOT NULL OR NEW.private AND NOT OLD.private)) EXECUTE FUNCTION recordings_programmes();

CREATE FUNCTION streams_programmes() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.visibility = 'private' THEN
        PERFORM hide_recordings(ARRAY(SELECT id FROM recordings WHERE stream_id = NEW.id));
    ELSE
        PERFORM withdraw_recording(id, listed) FROM sources, unnest(recordings) listed
        WHERE stream_id = NEW.id AND needs_token(listed) AND listed <> ALL (consented);
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER streams_programmes AFTER UPDATE OF visibility ON streams FOR EACH ROW
    WHEN ((NEW.visibility = 'private') <> (OLD.visibility = 'private')) EXECUTE FUNCTION streams_programmes();

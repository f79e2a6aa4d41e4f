-- What an application attaches to its streams and viewers.

ALTER TABLE streams ADD COLUMN description text, ADD COLUMN metadata jsonb NOT NULL DEFAULT '{}';
ALTER TABLE tokens ADD COLUMN viewer_id text;
ALTER TABLE views ADD COLUMN viewer_id text;

CREATE FUNCTION events_stream_data() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.data := NEW.data || coalesce((
        SELECT jsonb_strip_nulls(jsonb_build_object(
            'metadata', nullif(metadata, '{}'), 'description', CASE WHEN NEW.type LIKE 'stream.%' THEN description END))
        FROM streams WHERE id = NEW.data ->> 'stream'), '{}');
    RETURN NEW;
END $$;
CREATE TRIGGER events_stream_data BEFORE INSERT ON events FOR EACH ROW EXECUTE FUNCTION events_stream_data();

CREATE OR REPLACE FUNCTION views_event() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO events (type, subject, data)
    SELECT 'session.ended', 'session/' || id_text(NEW.id), jsonb_strip_nulls(jsonb_build_object(
        'session', id_text(NEW.id), 'stream', NEW.stream_id, 'protocol', NEW.protocol, 'viewer_id', NEW.viewer_id,
        'started_at', time_text(NEW.started_at), 'ended_at', time_text(NEW.ended_at),
        'reason', NEW.reason, 'bytes', NEW.bytes, 'first_picture_ms', NEW.first_picture_ms, 'round_trip_ms', NEW.round_trip_ms,
        'loss_percent', NEW.loss_percent, 'stalled_ms', NEW.stalled_ms, 'rendition', NEW.rendition))
    WHERE EXISTS (SELECT 1 FROM webhooks WHERE enabled AND 'session.ended' = ANY (events));
    RETURN NULL;
END $$;

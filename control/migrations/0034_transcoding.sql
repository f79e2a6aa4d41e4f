-- Rendition names, largest first. NULL: the installation's default.
ALTER TABLE streams ADD COLUMN ladder text[];

ALTER TABLE user_quotas ADD COLUMN transcoded_streams bigint CHECK (transcoded_streams >= -1);

-- When the session's reports began to say `transcoding.active`. It orders the streams that compete for their owner's quota.
ALTER TABLE stream_health ADD COLUMN transcoding_since timestamptz;

ALTER TABLE views ADD COLUMN rendition text;

CREATE OR REPLACE FUNCTION views_event() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO events (type, subject, data)
    SELECT 'session.ended', 'session/' || id_text(NEW.id), jsonb_strip_nulls(jsonb_build_object(
        'session', id_text(NEW.id), 'stream', NEW.stream_id, 'protocol', NEW.protocol,
        'started_at', time_text(NEW.started_at), 'ended_at', time_text(NEW.ended_at),
        'reason', NEW.reason, 'bytes', NEW.bytes, 'first_picture_ms', NEW.first_picture_ms, 'round_trip_ms', NEW.round_trip_ms,
        'loss_percent', NEW.loss_percent, 'stalled_ms', NEW.stalled_ms, 'rendition', NEW.rendition))
    WHERE EXISTS (SELECT 1 FROM webhooks WHERE enabled AND 'session.ended' = ANY (events));
    RETURN NULL;
END $$;

-- Events of several broadcasts, mail to many people, and reported problems (docs/events.md, docs/operations.md). Version 0.4 reads none of it.

-- The first recording of the replay that it was last published in, if that had several.
ALTER TABLE recordings ADD COLUMN part_of uuid;
CREATE INDEX recordings_parts ON recordings (part_of) WHERE part_of IS NOT NULL;

-- It began in a rehearsal, and has not gone live.
ALTER TABLE broadcasts ADD COLUMN rehearsal boolean NOT NULL DEFAULT false;

-- When the first broadcast of a scheduled stream's latest event began. An event opens at its scheduled start, or with "Go live" during a
-- broadcast. A manager's ending closes it, and so does a longer break than `domain::event::BREAK_MAX`.
CREATE FUNCTION event_start(stream text) RETURNS timestamptz LANGUAGE plpgsql STABLE AS $$
DECLARE
    opened_at timestamptz;
    first_at  timestamptz;
    earlier   record;
BEGIN
    SELECT least(starts_at, (SELECT rehearsal_media_at FROM broadcasts
                             WHERE stream_id = stream AND started_at < rehearsal_media_at AND ended_at > rehearsal_media_at LIMIT 1))
    INTO opened_at FROM streams WHERE id = stream;
    FOR earlier IN SELECT started_at, ended_at, reason FROM broadcasts WHERE stream_id = stream ORDER BY started_at DESC LIMIT 50 LOOP
        EXIT WHEN first_at IS NOT NULL AND (earlier.ended_at > greatest(opened_at, first_at - interval '30 minutes')
                                            AND earlier.reason NOT IN ('kicked', 'revoked')) IS NOT TRUE;
        first_at := earlier.started_at;
    END LOOP;
    RETURN first_at;
END $$;

-- When a broadcast last had a standby encoder.
CREATE TABLE standby_sightings (
    broadcast_id uuid PRIMARY KEY REFERENCES broadcasts (id) ON DELETE CASCADE,
    seen_at      timestamptz NOT NULL DEFAULT now()
);

-- What any control-api has recently found wrong.
CREATE TABLE problems (
    key         text PRIMARY KEY,
    data        jsonb NOT NULL,
    started_at  timestamptz NOT NULL DEFAULT now(),
    seen_at     timestamptz NOT NULL DEFAULT now(),
    is_reported boolean NOT NULL DEFAULT false
);

-- A message without a secret, for several recipients. Those about problems have no stream or kind.
CREATE TABLE notices (
    id         uuid PRIMARY KEY,
    stream_id  text REFERENCES streams (id) ON DELETE CASCADE,
    kind       text,
    subject    text NOT NULL,
    body       text NOT NULL,
    calendar   text,
    recipients bigint NOT NULL,
    sent       bigint NOT NULL DEFAULT 0,
    created_at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX notices_of ON notices (stream_id);

ALTER TABLE mail_queue
    ALTER COLUMN user_id DROP NOT NULL,
    ALTER COLUMN code_hash DROP NOT NULL,
    ADD COLUMN notice_id uuid REFERENCES notices (id) ON DELETE CASCADE,
    -- Of a notice. NULL once the server has refused the message for good.
    ADD COLUMN recipient text;
CREATE INDEX mail_queue_notice ON mail_queue (notice_id);
DROP INDEX mail_queue_due;
CREATE INDEX mail_queue_due ON mail_queue (invitation, due_at) WHERE code IS NOT NULL OR recipient IS NOT NULL;

-- Periods of playback, as players report them. They may overlap, and are kept for `VIEW_DAYS`.
CREATE TABLE attendance (
    id         bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    stream_id  text NOT NULL REFERENCES streams (id) ON DELETE CASCADE,
    viewer_id  text NOT NULL,
    -- Without a reference: the row outlives the account, and then has no name.
    user_id    uuid,
    replay     boolean NOT NULL,
    started_at timestamptz NOT NULL,
    ended_at   timestamptz NOT NULL
);
-- `ended_at` changes with every report. Leaving it out of the indexes keeps those updates cheap.
CREATE INDEX attendance_of ON attendance (stream_id, viewer_id, started_at);

ALTER TABLE views ADD COLUMN user_id uuid, ADD COLUMN token_name text;

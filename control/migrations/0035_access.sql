-- Whether the linked SSO identity has proved that it owns the account's email. NULL: not known until its next sign-in.
ALTER TABLE users ADD COLUMN company_verified boolean;

-- A recording ends with the segment in which it was stopped, so it takes up to 2.5 s more of a live stream.
CREATE OR REPLACE FUNCTION streams_recordings_private() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE recordings SET private = true WHERE stream_id = NEW.id AND (stopped_at IS NULL OR (
        stopped_at > now() - interval '3 seconds' AND EXISTS (SELECT 1 FROM claims WHERE stream_id = NEW.id AND state = 'live')));
    RETURN NULL;
END $$;

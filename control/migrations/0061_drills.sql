-- The streams of `keystone drill` (docs/drill.md).

CREATE TABLE drills (
    stream_id text PRIMARY KEY REFERENCES streams (id) ON DELETE CASCADE
);

-- A drill changes its encoder every minute, which must not page anybody.
CREATE FUNCTION events_drill() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT 1 FROM drills WHERE stream_id = NEW.data ->> 'stream') THEN
        RETURN NULL;
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER events_drill BEFORE INSERT ON events FOR EACH ROW EXECUTE FUNCTION events_drill();

-- Webhooks of ordinary accounts. Triggers keep accounts apart, so that this also holds for the statements of version 0.2.

-- NULL: the installation's webhook, which gets the events of all accounts.
ALTER TABLE webhooks ADD COLUMN owner_id uuid REFERENCES users (id) ON DELETE CASCADE;
CREATE INDEX webhooks_owner ON webhooks (owner_id);

-- The account whose stream the event is about.
ALTER TABLE events ADD COLUMN owner_id uuid;

CREATE FUNCTION events_owner() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.owner_id := coalesce(NEW.owner_id, (SELECT owner_id FROM streams WHERE id = NEW.data ->> 'stream'));
    -- These are frequent. One account's subscription must not store them for all accounts.
    IF NEW.type IN ('session.started', 'session.ended', 'stream.health') AND NOT EXISTS (
        SELECT 1 FROM webhooks WHERE enabled AND NEW.type = ANY (events) AND (owner_id IS NULL OR owner_id = NEW.owner_id)
    ) THEN
        RETURN NULL;
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER events_owner BEFORE INSERT ON events FOR EACH ROW EXECUTE FUNCTION events_owner();

CREATE OR REPLACE FUNCTION events_queued() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO deliveries (webhook_id, event) SELECT id, NEW.seq FROM webhooks
    WHERE enabled AND NEW.type = ANY (events) AND (owner_id IS NULL OR owner_id = NEW.owner_id);
    RETURN NULL;
END $$;

-- A replay by version 0.2 selects the events of all accounts.
CREATE FUNCTION deliveries_owner() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT 1 FROM webhooks w, events e WHERE w.id = NEW.webhook_id AND e.seq = NEW.event
               AND w.owner_id IS NOT NULL AND w.owner_id IS DISTINCT FROM e.owner_id) THEN
        RETURN NULL;
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER deliveries_owner BEFORE INSERT ON deliveries FOR EACH ROW EXECUTE FUNCTION deliveries_owner();

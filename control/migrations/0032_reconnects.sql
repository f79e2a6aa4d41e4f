-- The reconnect window and standby encoders (docs/reconnect.md).

-- Each column names the session or epoch that it applies to, so an older control-api need not reset it.
ALTER TABLE claims
    ADD COLUMN backup_session uuid,
    ADD COLUMN silent_session uuid,
    ADD COLUMN silent_since   timestamptz,
    -- An edge has announced the end of this publish.
    ADD COLUMN ending_epoch   bigint;

-- An interrupted broadcast already has the time and reason of its loss, so it reads as ended after a rollback.
ALTER TABLE broadcasts
    ADD COLUMN interrupted     boolean NOT NULL DEFAULT false,
    -- The end of the reconnect window. NULL while live, and if an older control-api ended the broadcast.
    ADD COLUMN reconnect_until timestamptz,
    ADD COLUMN ended_epoch     bigint,
    -- Its latest publisher is a backup encoder.
    ADD COLUMN backup          boolean NOT NULL DEFAULT false;
CREATE INDEX broadcasts_interrupted ON broadcasts (stream_id) WHERE interrupted;
CREATE INDEX broadcasts_waiting ON broadcasts (stream_id, reconnect_until) WHERE reconnect_until IS NOT NULL;

-- One row for each time that a broadcast was resumed.
CREATE TABLE reconnects (
    -- The id that a new broadcast would have had. It identifies a hook that is replayed.
    id           uuid PRIMARY KEY,
    broadcast_id uuid NOT NULL REFERENCES broadcasts (id) ON DELETE CASCADE,
    stream_id    text NOT NULL,
    lost_session uuid NOT NULL,
    lost_key     text,
    lost_at      timestamptz NOT NULL,
    resumed_at   timestamptz NOT NULL
);
CREATE INDEX reconnects_broadcast ON reconnects (broadcast_id);
CREATE INDEX reconnects_of ON reconnects (stream_id, resumed_at);

-- An expired lease can be renewed until another standby replaces the row, so a standby survives an outage of control-api.
CREATE TABLE standbys (
    stream_id       text PRIMARY KEY REFERENCES streams (id) ON DELETE CASCADE,
    session_id      uuid NOT NULL UNIQUE,
    protocol        text NOT NULL,
    credential_kind text NOT NULL,
    credential      text NOT NULL,
    backup          boolean NOT NULL,
    since           timestamptz NOT NULL DEFAULT now(),
    -- NULL while it is ready.
    silent_since    timestamptz,
    lease_until     timestamptz NOT NULL
) WITH (fillfactor = 50);

-- Sessions of returning viewers that were merged into an earlier view.
CREATE TABLE merged_views (
    id      uuid PRIMARY KEY,
    view_id uuid NOT NULL REFERENCES views (id) ON DELETE CASCADE,
    bytes   bigint NOT NULL
);
CREATE INDEX merged_views_view ON merged_views (view_id);

-- What waits for the next encoder. A test compares it with `cluster::claims::reconnect::waits`.
CREATE FUNCTION reconnect_waits(reason text, protocol text, has_successor boolean) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE
        WHEN reason IN ('kicked', 'revoked') THEN 'nothing'
        WHEN reason = 'taken_over' THEN 'outputs'
        WHEN reason <> 'client_left' OR has_successor THEN 'broadcast'
        WHEN protocol = 'webrtc' THEN 'nothing'
        ELSE 'outputs' END
$$;

CREATE FUNCTION has_ready_standby(stream text) RETURNS boolean LANGUAGE sql STABLE
    AS $$ SELECT EXISTS (SELECT 1 FROM standbys WHERE stream_id = stream AND silent_since IS NULL AND lease_until > now()) $$;

-- A statement that ends a publish sets the full window; this applies the rule to it.
CREATE FUNCTION broadcasts_open_window() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    waits text := reconnect_waits(NEW.reason, NEW.protocol, has_ready_standby(NEW.stream_id));
BEGIN
    NEW.interrupted := waits = 'broadcast';
    IF waits = 'nothing' THEN
        NEW.reconnect_until := NEW.ended_at;
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER broadcasts_open_window BEFORE UPDATE OF ended_at ON broadcasts FOR EACH ROW
    WHEN (OLD.ended_at IS NULL AND NEW.reconnect_until > NEW.ended_at) EXECUTE FUNCTION broadcasts_open_window();

DROP TRIGGER broadcasts_ended ON broadcasts;
CREATE TRIGGER broadcasts_ended AFTER UPDATE OF ended_at, interrupted ON broadcasts FOR EACH ROW
    WHEN ((OLD.ended_at IS NULL OR OLD.interrupted) AND NEW.ended_at IS NOT NULL AND NOT NEW.interrupted)
    EXECUTE FUNCTION broadcasts_event();

-- A new broadcast closes the window of the previous one, whose `stream.ended` must come first.
CREATE FUNCTION broadcasts_supersede() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE broadcasts SET interrupted = false, reconnect_until = least(reconnect_until, now())
    WHERE stream_id = NEW.stream_id AND (interrupted OR reconnect_until > now());
    NEW.backup := EXISTS (SELECT 1 FROM claims WHERE stream_id = NEW.stream_id AND backup_session = NEW.session_id);
    RETURN NEW;
END $$;
CREATE TRIGGER broadcasts_supersede BEFORE INSERT ON broadcasts FOR EACH ROW EXECUTE FUNCTION broadcasts_supersede();

-- A publisher that goes live through an edge resumes an interrupted broadcast. The claim statements, also those of an older
-- control-api, start a broadcast only if the claim has kept the id that they proposed.
CREATE FUNCTION claims_resume() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    lost      broadcasts;
    is_backup boolean := (NEW.backup_session = NEW.session_id) IS TRUE;
BEGIN
    DELETE FROM standbys WHERE session_id = NEW.session_id;
    SELECT * INTO lost FROM broadcasts
    WHERE stream_id = NEW.stream_id AND interrupted AND NEW.since BETWEEN started_at AND reconnect_until FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RETURN NEW;
    END IF;
    INSERT INTO reconnects VALUES (NEW.broadcast_id, lost.id, lost.stream_id, lost.session_id, lost.stream_key, lost.ended_at, NEW.since);
    UPDATE broadcasts SET interrupted = false, ended_at = NULL, ended_epoch = NULL, reason = NULL, reconnect_until = NULL,
        session_id = NEW.session_id, node = NEW.node, epoch = NEW.epoch, protocol = NEW.protocol, backup = is_backup,
        stream_key = CASE WHEN NEW.credential_kind = 'stream_key' THEN NEW.credential END
    WHERE id = lost.id;
    -- An older control-api cannot read this event type, so it is written only once a webhook subscribes to it.
    INSERT INTO events (type, subject, data)
    SELECT 'stream.encoder_changed', 'stream/' || s.id, jsonb_build_object(
        'stream', s.id, 'title', s.title, 'owner', id_text(s.owner_id), 'broadcast', id_text(lost.id), 'protocol', NEW.protocol,
        'active_encoder', CASE WHEN is_backup THEN 'backup' ELSE 'primary' END, 'reason', lost.reason)
    FROM streams s
    WHERE s.id = NEW.stream_id AND is_backup <> lost.backup
      AND EXISTS (SELECT 1 FROM webhooks WHERE enabled AND 'stream.encoder_changed' = ANY (events));
    NEW.broadcast_id := lost.id;
    RETURN NEW;
END $$;
CREATE TRIGGER claims_resume BEFORE UPDATE ON claims FOR EACH ROW
    WHEN (OLD.state <> 'live' AND NEW.state = 'live' AND NEW.edge IS NOT NULL) EXECUTE FUNCTION claims_resume();

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE FUNCTION public.audit_terms_add() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO audit_terms
    SELECT term FROM (SELECT DISTINCT unnest(audit_terms_of(action, target, actor, ip, detail)) AS term FROM added) a
    WHERE NOT EXISTS (SELECT 1 FROM audit_terms t WHERE t.term = a.term);
    RETURN NULL;
END $$;
CREATE FUNCTION public.audit_terms_of(action text, target text, actor uuid, ip inet, detail jsonb) RETURNS text[]
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT array_remove(ARRAY[action, target, 'user/' || replace(actor::text, '-', ''), host(ip), detail ->> 'host'], NULL) $$;
CREATE FUNCTION public.audit_terms_remove() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    DELETE FROM audit_terms t
    WHERE term = ANY (ARRAY(SELECT DISTINCT unnest(audit_terms_of(action, target, actor, ip, detail)) FROM removed))
      AND NOT EXISTS (SELECT 1 FROM audit_log WHERE audit_terms_of(action, target, actor, ip, detail) @> ARRAY[t.term]);
    RETURN NULL;
END $$;
CREATE FUNCTION public.broadcasts_event() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO events (type, subject, data)
    SELECT CASE WHEN NEW.ended_at IS NULL THEN 'stream.live' ELSE 'stream.ended' END, 'stream/' || NEW.stream_id,
           jsonb_strip_nulls(jsonb_build_object(
               'stream', NEW.stream_id, 'title', s.title, 'owner', id_text(s.owner_id), 'broadcast', id_text(NEW.id),
               'protocol', NEW.protocol, 'started_at', time_text(NEW.started_at), 'ended_at', time_text(NEW.ended_at),
               'reason', NEW.reason, 'peak_viewers', CASE WHEN NEW.ended_at IS NOT NULL THEN NEW.peak_viewers END))
    FROM streams s WHERE s.id = NEW.stream_id;
    RETURN NULL;
END $$;
CREATE FUNCTION public.broadcasts_open_window() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
    waits text := reconnect_waits(NEW.reason, NEW.protocol, has_ready_standby(NEW.stream_id));
BEGIN
    NEW.interrupted := waits = 'broadcast';
    IF waits = 'nothing' THEN
        NEW.reconnect_until := NEW.ended_at;
    END IF;
    RETURN NEW;
END $$;
CREATE FUNCTION public.broadcasts_public() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    NEW.public := (SELECT visibility = 'public' FROM streams WHERE id = NEW.stream_id);
    RETURN NEW;
END $$;
CREATE FUNCTION public.broadcasts_recorded() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO recordings (stream_id, title) SELECT id, title FROM streams WHERE id = NEW.stream_id AND record ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;
CREATE FUNCTION public.broadcasts_supersede() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE broadcasts SET interrupted = false, reconnect_until = least(reconnect_until, now())
    WHERE stream_id = NEW.stream_id AND (interrupted OR reconnect_until > now());
    NEW.backup := EXISTS (SELECT 1 FROM claims WHERE stream_id = NEW.stream_id AND backup_session = NEW.session_id);
    RETURN NEW;
END $$;
CREATE FUNCTION public.claims_counted_changed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
    change record;
BEGIN
    FOR change IN
        SELECT node COLLATE "C" AS node, sum(n)::integer AS streams FROM (
            SELECT node, 1 AS n FROM fresh WHERE state <> 'free' UNION ALL SELECT node, -1 FROM stale WHERE state <> 'free'
        ) AS each GROUP BY 1 HAVING sum(n) <> 0 ORDER BY 1
    LOOP
        INSERT INTO node_loads AS l VALUES (change.node, change.streams)
        ON CONFLICT (node) DO UPDATE SET streams = l.streams + excluded.streams;
    END LOOP;
    RETURN NULL;
END $$;
CREATE FUNCTION public.claims_counted_new() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
    change record;
BEGIN
    FOR change IN SELECT node COLLATE "C" AS node, count(*)::integer AS streams FROM fresh WHERE state <> 'free' GROUP BY 1 ORDER BY 1
    LOOP
        INSERT INTO node_loads AS l VALUES (change.node, change.streams)
        ON CONFLICT (node) DO UPDATE SET streams = l.streams + excluded.streams;
    END LOOP;
    RETURN NULL;
END $$;
CREATE FUNCTION public.claims_recording_publish() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO recording_publishes (recording_id, node, service, epoch, session_id, protocol, since)
    SELECT id, OLD.node, OLD.service, OLD.epoch, OLD.session_id, OLD.protocol, OLD.since
    FROM recordings WHERE stream_id = OLD.stream_id AND stopped_at IS NULL
    ON CONFLICT (recording_id) DO UPDATE SET node = OLD.node, service = OLD.service, epoch = OLD.epoch,
        session_id = OLD.session_id, protocol = OLD.protocol, since = OLD.since, ended_at = now();
    RETURN NULL;
END $$;
CREATE FUNCTION public.claims_resume() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION public.claims_room(wanted text, given_up text, among text[], percent bigint, weight bigint, weights bigint, streams_max bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    total bigint;
    own   bigint;
BEGIN
    IF wanted = given_up THEN
        RETURN true;
    END IF;
    INSERT INTO node_loads SELECT wanted, 0 WHERE NOT EXISTS (SELECT 1 FROM node_loads WHERE node = wanted)
    ON CONFLICT (node) DO NOTHING;
    PERFORM 1 FROM node_loads WHERE node IN (wanted, given_up) ORDER BY node FOR UPDATE;
    -- A statement of its own, so that it sees what was committed while the one before waited.
    SELECT coalesce(sum(streams), 0), coalesce(max(streams) FILTER (WHERE node = wanted), 0) INTO total, own
    FROM node_loads WHERE node = ANY (among);
    IF given_up = ANY (among) THEN
        total := total - 1;
    END IF;
    IF own >= streams_max OR own >= (percent * (total + 1) * weight + 100 * weights - 1) / (100 * weights) THEN
        RAISE EXCEPTION 'node % has its share of the streams', wanted USING ERRCODE = 'KS001';
    END IF;
    RETURN true;
END $$;
CREATE FUNCTION public.deliveries_owner() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF EXISTS (SELECT 1 FROM webhooks w, events e WHERE w.id = NEW.webhook_id AND e.seq = NEW.event
               AND w.owner_id IS NOT NULL AND w.owner_id IS DISTINCT FROM e.owner_id) THEN
        RETURN NULL;
    END IF;
    RETURN NEW;
END $$;
CREATE FUNCTION public.events_owner() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION public.events_queued() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO deliveries (webhook_id, event) SELECT id, NEW.seq FROM webhooks
    WHERE enabled AND NEW.type = ANY (events) AND (owner_id IS NULL OR owner_id = NEW.owner_id);
    RETURN NULL;
END $$;
CREATE FUNCTION public.events_stream_data() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    NEW.data := NEW.data || coalesce((
        SELECT jsonb_strip_nulls(jsonb_build_object(
            'metadata', nullif(metadata, '{}'), 'description', CASE WHEN NEW.type LIKE 'stream.%' THEN description END))
        FROM streams WHERE id = NEW.data ->> 'stream'), '{}');
    RETURN NEW;
END $$;
CREATE FUNCTION public.handle_is_free(wanted text, taker uuid) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('keystone handles'));
    RETURN NOT EXISTS (SELECT 1 FROM users WHERE handle = wanted AND id <> taker)
        AND NOT EXISTS (SELECT 1 FROM former_handles WHERE handle = wanted AND user_id <> taker AND until > now())
        AND (wanted <> ALL ('{abuse,admin,administrator,contact,help,info,keystone,mod,moderator,official,postmaster,root,security,staff,support,system,team,webmaster}')
            OR EXISTS (SELECT 1 FROM users WHERE id = taker AND (role = 'admin' OR handle = wanted)));
END $$;
CREATE FUNCTION public.has_ready_standby(stream text) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$ SELECT EXISTS (SELECT 1 FROM standbys WHERE stream_id = stream AND silent_since IS NULL AND lease_until > now()) $$;
CREATE FUNCTION public.id_text(id uuid) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT replace(id::text, '-', '') $$;
CREATE FUNCTION public.reconnect_waits(reason text, protocol text, has_successor boolean) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT CASE
        WHEN reason IN ('kicked', 'revoked') THEN 'nothing'
        WHEN reason = 'taken_over' THEN 'outputs'
        WHEN reason NOT IN ('client_left', 'invalid_media') OR has_successor THEN 'broadcast'
        WHEN protocol = 'webrtc' THEN 'nothing'
        ELSE 'outputs' END
$$;
CREATE FUNCTION public.recording_awaits_check(recording uuid, stopped_at timestamp with time zone) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT (stopped_at > now() - interval '60 seconds') IS TRUE AND EXISTS (
        SELECT 1 FROM recording_checks WHERE recording_id = recording AND NOT closed AND reported_at > now() - interval '10 seconds')
$$;
CREATE FUNCTION public.recordings_event() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO events (type, subject, data) VALUES (
        CASE WHEN NEW.duration_ms = 0 THEN 'recording.failed' ELSE 'recording.ready' END, 'stream/' || NEW.stream_id,
        jsonb_strip_nulls(jsonb_build_object(
            'recording', id_text(NEW.id), 'stream', NEW.stream_id, 'title', NEW.title, 'started_at', time_text(NEW.started_at),
            'duration_ms', NEW.duration_ms, 'bytes', NEW.bytes, 'gaps', NEW.gaps, 'problem', coalesce(NEW.problem, NEW.missing_track))));
    RETURN NULL;
END $$;
CREATE FUNCTION public.recordings_private() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    NEW.private := NEW.private OR (
        SELECT visibility = 'private' OR (private_media_at > now() - interval '40 seconds') IS TRUE FROM streams WHERE id = NEW.stream_id);
    RETURN NEW;
END $$;
CREATE FUNCTION public.stream_health_event() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO events (type, subject, data)
    SELECT 'stream.health', 'stream/' || NEW.stream_id, NEW.health || jsonb_build_object(
        'stream', NEW.stream_id, 'title', s.title, 'owner', id_text(s.owner_id), 'broadcast', id_text(c.broadcast_id))
    FROM streams s JOIN claims c ON c.stream_id = s.id
    WHERE s.id = NEW.stream_id AND EXISTS (SELECT 1 FROM webhooks WHERE enabled AND 'stream.health' = ANY (events));
    RETURN NULL;
END $$;
CREATE FUNCTION public.streams_picture_deleted() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    DELETE FROM pictures WHERE stream_id = NEW.id;
    RETURN NULL;
END $$;
CREATE FUNCTION public.streams_private_media() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    NEW.private_media_at := (SELECT coalesce(ended_at, now()) FROM broadcasts WHERE stream_id = NEW.id ORDER BY started_at DESC LIMIT 1);
    RETURN NEW;
END $$;
CREATE FUNCTION public.streams_recordings_deleted() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE recordings SET deleted_at = now(), stopped_at = coalesce(stopped_at, now()) WHERE stream_id = NEW.id AND deleted_at IS NULL;
    RETURN NULL;
END $$;
CREATE FUNCTION public.streams_recordings_private() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE recordings SET private = true WHERE stream_id = NEW.id AND (stopped_at IS NULL OR (
        stopped_at > now() - interval '3 seconds' AND EXISTS (SELECT 1 FROM claims WHERE stream_id = NEW.id AND state = 'live')));
    RETURN NULL;
END $$;
CREATE FUNCTION public.time_text(at timestamp with time zone) RETURNS text
    LANGUAGE sql STABLE
    AS $$ SELECT to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') $$;
CREATE FUNCTION public.users_handle() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
    plain text := regexp_replace(lower(normalize(NEW.display_name, NFKD)), '[^a-z0-9 ._-]', '', 'g');
    base  text := trim('-' FROM left(trim('-' FROM regexp_replace(plain, '[ ._-]+', '-', 'g')), 24));
    number integer := 1;
BEGIN
    IF length(base) < 3 THEN
        base := trim('-' FROM 'user-' || base);
    END IF;
    NEW.handle := base;
    WHILE NOT handle_is_free(NEW.handle, NEW.id) LOOP
        number := number + 1;
        -- After a hundred of one name any number will do.
        NEW.handle := base || CASE WHEN number <= 100 THEN number ELSE 100000 + floor(random() * 900000)::int END;
    END LOOP;
    RETURN NEW;
END $$;
CREATE FUNCTION public.utc_hour(at timestamp with time zone) RETURNS timestamp with time zone
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT date_trunc('hour', at AT TIME ZONE 'UTC') AT TIME ZONE 'UTC' $$;
CREATE FUNCTION public.view_totals_apply() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
    factor integer := TG_ARGV[0];
BEGIN
    INSERT INTO view_totals AS t
    SELECT stream_id, utc_hour(started_at), utc_hour(ended_at), factor * count(*), factor * sum(bytes), factor * sum(ended_at - started_at)
    FROM changed GROUP BY 1, 2, 3 ORDER BY 1, 2, 3
    ON CONFLICT (stream_id, started_hour, ended_hour)
    DO UPDATE SET views = t.views + excluded.views, bytes = t.bytes + excluded.bytes, watched = t.watched + excluded.watched;
    RETURN NULL;
END $$;
CREATE FUNCTION public.views_event() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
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
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE public.api_keys (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    user_id uuid NOT NULL,
    hash text NOT NULL,
    name text NOT NULL,
    scopes text[] NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    last_used_at timestamp with time zone,
    CONSTRAINT api_keys_hash_check CHECK ((length(hash) = 64)),
    CONSTRAINT api_keys_name_check CHECK (((length(name) >= 1) AND (length(name) <= 60)))
);
CREATE TABLE public.audit_log (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT now() NOT NULL,
    actor uuid,
    action text NOT NULL,
    target text NOT NULL,
    ip inet,
    detail jsonb DEFAULT '{}'::jsonb NOT NULL
);
ALTER TABLE public.audit_log ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.audit_log_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE public.audit_terms (
    term text NOT NULL
);
CREATE TABLE public.broadcasts (
    id uuid NOT NULL,
    stream_id text NOT NULL,
    node text NOT NULL,
    epoch bigint NOT NULL,
    protocol text NOT NULL,
    session_id uuid NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    ended_at timestamp with time zone,
    reason text,
    peak_viewers bigint DEFAULT 0 NOT NULL,
    stream_key text,
    public boolean,
    interrupted boolean DEFAULT false NOT NULL,
    reconnect_until timestamp with time zone,
    ended_epoch bigint,
    backup boolean DEFAULT false NOT NULL
);
CREATE TABLE public.claims (
    stream_id text NOT NULL,
    epoch bigint NOT NULL,
    state text NOT NULL,
    session_id uuid,
    node text,
    service text,
    client_id text,
    edge text,
    protocol text NOT NULL,
    client_ip inet,
    credential_kind text NOT NULL,
    credential text NOT NULL,
    broadcast_id uuid,
    reserved_until timestamp with time zone,
    since timestamp with time zone DEFAULT now() NOT NULL,
    backup_session uuid,
    silent_session uuid,
    silent_since timestamp with time zone,
    ending_epoch bigint,
    CONSTRAINT claims_check CHECK (((state = 'free'::text) OR ((session_id IS NOT NULL) AND (node IS NOT NULL) AND (service IS NOT NULL)))),
    CONSTRAINT claims_check1 CHECK (((state = 'reserved'::text) = (reserved_until IS NOT NULL))),
    CONSTRAINT claims_check2 CHECK (((state <> 'live'::text) OR ((client_id IS NOT NULL) AND (broadcast_id IS NOT NULL)))),
    CONSTRAINT claims_credential_kind_check CHECK ((credential_kind = ANY (ARRAY['stream_key'::text, 'token'::text, 'open'::text]))),
    CONSTRAINT claims_epoch_check CHECK ((epoch > 0)),
    CONSTRAINT claims_protocol_check CHECK ((protocol = ANY (ARRAY['webrtc'::text, 'rtmp'::text, 'srt'::text, 'hls'::text, 'http_flv'::text]))),
    CONSTRAINT claims_state_check CHECK ((state = ANY (ARRAY['free'::text, 'reserved'::text, 'live'::text])))
);
CREATE TABLE public.deliveries (
    webhook_id uuid NOT NULL,
    event bigint NOT NULL,
    state text DEFAULT 'pending'::text NOT NULL,
    tries integer DEFAULT 0 NOT NULL,
    since timestamp with time zone DEFAULT now() NOT NULL,
    next_at timestamp with time zone DEFAULT now() NOT NULL,
    tried_at timestamp with time zone,
    status integer,
    error text,
    CONSTRAINT deliveries_state_check CHECK ((state = ANY (ARRAY['pending'::text, 'delivered'::text, 'failed'::text])))
);
CREATE TABLE public.events (
    seq bigint NOT NULL,
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    at timestamp with time zone DEFAULT now() NOT NULL,
    type text NOT NULL,
    subject text NOT NULL,
    data jsonb NOT NULL,
    owner_id uuid
);
ALTER TABLE public.events ALTER COLUMN seq ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.events_seq_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE public.former_handles (
    handle text NOT NULL,
    user_id uuid NOT NULL,
    until timestamp with time zone NOT NULL
);
CREATE TABLE public.merged_views (
    id uuid NOT NULL,
    view_id uuid NOT NULL,
    bytes bigint NOT NULL
);
CREATE TABLE public.node_failures (
    stream_id text NOT NULL,
    node text NOT NULL,
    service text NOT NULL,
    at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE public.node_loads (
    node text NOT NULL COLLATE pg_catalog."C",
    streams integer NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE public.nodes (
    id text NOT NULL,
    api text,
    http text,
    rtmp text,
    srt text,
    rtc text,
    public text[] DEFAULT '{}'::text[] NOT NULL,
    weight smallint DEFAULT 1 NOT NULL,
    zone text,
    streams_max integer,
    clients_max integer,
    bandwidth_kbps_max bigint,
    secret_hash text NOT NULL,
    secret_previous_hash text,
    secret_previous_until timestamp with time zone,
    cordoned_at timestamp with time zone,
    drain_deadline timestamp with time zone,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    srt_encrypted boolean DEFAULT false NOT NULL,
    last_event text,
    region text,
    CONSTRAINT nodes_bandwidth_kbps_max_check CHECK ((bandwidth_kbps_max > 0)),
    CONSTRAINT nodes_check CHECK (((api IS NOT NULL) OR ((http IS NULL) AND (rtmp IS NULL) AND (srt IS NULL) AND (rtc IS NULL)))),
    CONSTRAINT nodes_check1 CHECK (((drain_deadline IS NULL) OR (cordoned_at IS NOT NULL))),
    CONSTRAINT nodes_check2 CHECK (((secret_previous_hash IS NULL) = (secret_previous_until IS NULL))),
    CONSTRAINT nodes_clients_max_check CHECK ((clients_max > 0)),
    CONSTRAINT nodes_id_check CHECK ((id ~ '^[A-Za-z0-9_-]{1,64}$'::text)),
    CONSTRAINT nodes_region_check CHECK (((length(region) >= 1) AND (length(region) <= 64))),
    CONSTRAINT nodes_secret_hash_check CHECK ((length(secret_hash) = 64)),
    CONSTRAINT nodes_secret_previous_hash_check CHECK ((length(secret_previous_hash) = 64)),
    CONSTRAINT nodes_streams_max_check CHECK ((streams_max > 0)),
    CONSTRAINT nodes_weight_check CHECK (((weight >= 1) AND (weight <= 100))),
    CONSTRAINT nodes_zone_check CHECK (((length(zone) >= 1) AND (length(zone) <= 64)))
);
CREATE TABLE public.outputs (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    stream_id text NOT NULL,
    name text NOT NULL,
    url text NOT NULL,
    stream_key bytea NOT NULL,
    enabled boolean DEFAULT true NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    state text DEFAULT 'connecting'::text NOT NULL,
    error text,
    kbps bigint DEFAULT 0 NOT NULL,
    edge text,
    lease_until timestamp with time zone,
    latency_ms integer,
    CONSTRAINT outputs_name_check CHECK (((length(name) >= 1) AND (length(name) <= 60))),
    CONSTRAINT outputs_state_check CHECK ((state = ANY (ARRAY['connecting'::text, 'live'::text, 'failed'::text]))),
    CONSTRAINT outputs_url_check CHECK ((length(url) <= 500))
);
CREATE TABLE public.owed_kicks (
    id bigint NOT NULL,
    node text NOT NULL,
    service text NOT NULL,
    client_id text NOT NULL,
    reason text NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    next_at timestamp with time zone DEFAULT now() NOT NULL,
    tries integer DEFAULT 0 NOT NULL
);
ALTER TABLE public.owed_kicks ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.owed_kicks_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE public.password_resets (
    user_id uuid NOT NULL,
    hash text NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    CONSTRAINT password_resets_hash_check CHECK ((length(hash) = 64))
);
CREATE TABLE public.pictures (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    user_id uuid,
    stream_id text,
    type text NOT NULL,
    bytes bytea NOT NULL,
    CONSTRAINT pictures_bytes_check CHECK ((length(bytes) <= 262144)),
    CONSTRAINT pictures_check CHECK ((num_nonnulls(user_id, stream_id) = 1)),
    CONSTRAINT pictures_type_check CHECK ((type = ANY (ARRAY['image/jpeg'::text, 'image/png'::text, 'image/webp'::text])))
);
CREATE TABLE public.reconnects (
    id uuid NOT NULL,
    broadcast_id uuid NOT NULL,
    stream_id text NOT NULL,
    lost_session uuid NOT NULL,
    lost_key text,
    lost_at timestamp with time zone NOT NULL,
    resumed_at timestamp with time zone NOT NULL
);
CREATE TABLE public.recording_batches (
    recording_id uuid NOT NULL,
    batch bigint NOT NULL,
    bytes bigint NOT NULL,
    backlog bigint NOT NULL,
    captured_epoch bigint NOT NULL,
    closed boolean NOT NULL,
    reported_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE public.recording_checks (
    recording_id uuid NOT NULL,
    session_id uuid NOT NULL,
    checked_ms bigint NOT NULL,
    audio_ms bigint,
    video_ms bigint,
    segment_ms bigint,
    closed boolean NOT NULL,
    only_copy boolean NOT NULL,
    reported_at timestamp with time zone DEFAULT now() NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE public.recording_edges (
    edge text NOT NULL,
    problem text,
    segments_waiting bigint NOT NULL,
    free_bytes bigint NOT NULL,
    reported_at timestamp with time zone DEFAULT now() NOT NULL,
    marker text
);
CREATE TABLE public.recording_holes (
    recording_id uuid NOT NULL,
    video boolean NOT NULL,
    from_ms bigint NOT NULL,
    until_ms bigint NOT NULL
);
CREATE TABLE public.recording_publishes (
    recording_id uuid NOT NULL,
    node text NOT NULL,
    service text NOT NULL,
    epoch bigint NOT NULL,
    session_id uuid NOT NULL,
    protocol text NOT NULL,
    since timestamp with time zone NOT NULL,
    ended_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE public.recording_store (
    singleton boolean DEFAULT true NOT NULL,
    marker text NOT NULL,
    reported_at timestamp with time zone DEFAULT now() NOT NULL,
    CONSTRAINT recording_store_singleton_check CHECK (singleton)
);
CREATE TABLE public.recordings (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    stream_id text NOT NULL,
    title text NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    stopped_at timestamp with time zone,
    finished_at timestamp with time zone,
    deleted_at timestamp with time zone,
    duration_ms bigint DEFAULT 0 NOT NULL,
    bytes bigint DEFAULT 0 NOT NULL,
    gaps bigint DEFAULT 0 NOT NULL,
    edge text,
    turn bigint DEFAULT 0 NOT NULL,
    lease_until timestamp with time zone,
    private boolean DEFAULT false NOT NULL,
    problem text,
    revision bigint DEFAULT 0 NOT NULL,
    missing_track text,
    CONSTRAINT recordings_missing_track_check CHECK ((missing_track = ANY (ARRAY['video_missing'::text, 'audio_missing'::text]))),
    CONSTRAINT recordings_title_check CHECK (((length(title) >= 1) AND (length(title) <= 120)))
);
CREATE TABLE public.refinery_schema_history (
    version integer NOT NULL,
    name character varying(255),
    applied_on character varying(255),
    checksum character varying(255)
);
CREATE TABLE public.refresh_families (
    id uuid NOT NULL,
    user_id uuid NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    revoked_at timestamp with time zone,
    revoked_reason text,
    browser text,
    system text,
    ip inet,
    used_at timestamp with time zone DEFAULT now() NOT NULL,
    CONSTRAINT refresh_families_browser_check CHECK ((length(browser) <= 40)),
    CONSTRAINT refresh_families_revoked_reason_check CHECK ((revoked_reason = ANY (ARRAY['logout'::text, 'logout_everywhere'::text, 'reuse'::text, 'password'::text, 'disabled'::text, 'email'::text]))),
    CONSTRAINT refresh_families_system_check CHECK ((length(system) <= 40))
);
CREATE TABLE public.refresh_tokens (
    hash text NOT NULL,
    family_id uuid NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    used_at timestamp with time zone,
    used_client text,
    successor_salt bytea,
    CONSTRAINT refresh_tokens_check CHECK (((used_at IS NULL) = (successor_salt IS NULL))),
    CONSTRAINT refresh_tokens_hash_check CHECK ((length(hash) = 64))
);
CREATE TABLE public.samples (
    stream_id text NOT NULL,
    at timestamp with time zone NOT NULL,
    viewers bigint NOT NULL,
    kbps_in bigint NOT NULL,
    kbps_out bigint NOT NULL
);
CREATE TABLE public.secrets (
    id uuid NOT NULL,
    kind text NOT NULL,
    public_key bytea,
    sealed bytea NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    active_from timestamp with time zone NOT NULL,
    honoured_until timestamp with time zone,
    CONSTRAINT secrets_check CHECK (((kind = 'token_key'::text) = (public_key IS NOT NULL))),
    CONSTRAINT secrets_kind_check CHECK ((kind = ANY (ARRAY['cluster'::text, 'stream_key'::text, 'token_key'::text])))
);
CREATE TABLE public.sources (
    id uuid NOT NULL,
    stream_id text NOT NULL,
    credential text NOT NULL,
    server text,
    address bytea,
    recordings uuid[] NOT NULL,
    start_at timestamp with time zone,
    repeats boolean NOT NULL,
    mode text NOT NULL,
    backup boolean NOT NULL,
    zone text,
    wanted_until timestamp with time zone,
    state text DEFAULT 'connecting'::text NOT NULL,
    error text,
    edge text,
    taken_at timestamp with time zone,
    lease_until timestamp with time zone DEFAULT now() NOT NULL,
    previous_edge text,
    released_at timestamp with time zone,
    CONSTRAINT sources_check CHECK ((((address IS NULL) = (server IS NULL)) AND ((address IS NULL) = (start_at IS NOT NULL)))),
    CONSTRAINT sources_mode_check CHECK ((mode = ANY (ARRAY['always'::text, 'on_demand'::text]))),
    CONSTRAINT sources_zone_check CHECK (((length(zone) >= 1) AND (length(zone) <= 64)))
);
CREATE TABLE public.srt_passphrases (
    id uuid NOT NULL,
    stream_id text NOT NULL,
    passphrase bytea NOT NULL
);
CREATE TABLE public.standbys (
    stream_id text NOT NULL,
    session_id uuid NOT NULL,
    protocol text NOT NULL,
    credential_kind text NOT NULL,
    credential text NOT NULL,
    backup boolean NOT NULL,
    since timestamp with time zone DEFAULT now() NOT NULL,
    silent_since timestamp with time zone,
    lease_until timestamp with time zone NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE public.stream_health (
    stream_id text NOT NULL,
    session_id uuid NOT NULL,
    health jsonb NOT NULL,
    media jsonb NOT NULL,
    transcoding_since timestamp with time zone
)
WITH (fillfactor='50');
CREATE TABLE public.stream_keys (
    hash text NOT NULL,
    stream_id text NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    expires_at timestamp with time zone,
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    name text,
    CONSTRAINT stream_keys_hash_check CHECK ((length(hash) = 64)),
    CONSTRAINT stream_keys_name_check CHECK (((length(name) >= 1) AND (length(name) <= 60)))
);
CREATE TABLE public.streams (
    id text NOT NULL,
    owner_id uuid NOT NULL,
    title text NOT NULL,
    visibility text NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    updated_at timestamp with time zone DEFAULT now() NOT NULL,
    deleted_at timestamp with time zone,
    starts_at timestamp with time zone,
    record boolean DEFAULT false NOT NULL,
    private_media_at timestamp with time zone,
    erased_at timestamp with time zone,
    ladder text[],
    description text,
    metadata jsonb DEFAULT '{}'::jsonb NOT NULL,
    allowed_sites text[],
    latency text,
    slate boolean DEFAULT false NOT NULL,
    CONSTRAINT streams_id_check CHECK ((id ~ '^[A-Za-z0-9_-]{1,64}$'::text)),
    CONSTRAINT streams_title_check CHECK (((length(title) >= 1) AND (length(title) <= 120))),
    CONSTRAINT streams_visibility_check CHECK ((visibility = ANY (ARRAY['public'::text, 'unlisted'::text, 'private'::text])))
);
CREATE TABLE public.tokens (
    id uuid NOT NULL,
    stream_id text NOT NULL,
    made_by uuid NOT NULL,
    action text NOT NULL,
    single_use boolean NOT NULL,
    ip inet,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    revoked_at timestamp with time zone,
    code_hash text,
    name text,
    viewer_id text,
    CONSTRAINT tokens_action_check CHECK ((action = ANY (ARRAY['publish'::text, 'play'::text]))),
    CONSTRAINT tokens_code_hash_check CHECK ((length(code_hash) = 64)),
    CONSTRAINT tokens_name_check CHECK (((length(name) >= 1) AND (length(name) <= 60)))
);
CREATE TABLE public.user_quotas (
    user_id uuid NOT NULL,
    stored_bytes bigint,
    live_streams bigint,
    ingest_kbps bigint,
    restreams bigint,
    exceeded text,
    exceeded_at timestamp with time zone,
    exceeded_detail text,
    transcoded_streams bigint,
    CONSTRAINT user_quotas_ingest_kbps_check CHECK ((ingest_kbps >= '-1'::integer)),
    CONSTRAINT user_quotas_live_streams_check CHECK ((live_streams >= '-1'::integer)),
    CONSTRAINT user_quotas_restreams_check CHECK ((restreams >= '-1'::integer)),
    CONSTRAINT user_quotas_stored_bytes_check CHECK ((stored_bytes >= '-1'::integer)),
    CONSTRAINT user_quotas_transcoded_streams_check CHECK ((transcoded_streams >= '-1'::integer))
);
CREATE TABLE public.users (
    id uuid NOT NULL,
    email text NOT NULL,
    password_hash text NOT NULL,
    display_name text NOT NULL,
    role text NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    disabled_at timestamp with time zone,
    handle text NOT NULL,
    company_subject text,
    totp bytea,
    totp_period bigint DEFAULT 0 NOT NULL,
    company_issuer text,
    company_verified boolean,
    CONSTRAINT users_company_subject_check CHECK ((length(company_subject) <= 255)),
    CONSTRAINT users_display_name_check CHECK (((length(display_name) >= 1) AND (length(display_name) <= 80))),
    CONSTRAINT users_email_check CHECK (((length(email) >= 3) AND (length(email) <= 254))),
    CONSTRAINT users_handle_check CHECK ((handle ~ '^[a-z0-9][a-z0-9_-]{1,28}[a-z0-9]$'::text)),
    CONSTRAINT users_role_check CHECK ((role = ANY (ARRAY['user'::text, 'admin'::text])))
);
CREATE TABLE public.view_totals (
    stream_id text NOT NULL,
    started_hour timestamp with time zone NOT NULL,
    ended_hour timestamp with time zone NOT NULL,
    views bigint NOT NULL,
    bytes numeric NOT NULL,
    watched interval NOT NULL
);
CREATE TABLE public.views (
    id uuid NOT NULL,
    stream_id text NOT NULL,
    protocol text NOT NULL,
    edge text,
    ip inet,
    started_at timestamp with time zone NOT NULL,
    ended_at timestamp with time zone NOT NULL,
    reason text NOT NULL,
    bytes bigint NOT NULL,
    first_picture_ms bigint,
    round_trip_ms bigint,
    jitter_ms bigint,
    loss_percent double precision,
    stalled_ms bigint,
    rendition text,
    viewer_id text
);
CREATE TABLE public.webhooks (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    url text NOT NULL,
    events text[] NOT NULL,
    enabled boolean DEFAULT true NOT NULL,
    secret bytea NOT NULL,
    previous_secret bytea,
    previous_until timestamp with time zone,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    paused_until timestamp with time zone DEFAULT '1970-01-01 00:00:00+00'::timestamp with time zone NOT NULL,
    owner_id uuid,
    CONSTRAINT webhooks_check CHECK (((previous_secret IS NULL) = (previous_until IS NULL))),
    CONSTRAINT webhooks_url_check CHECK ((length(url) <= 2000))
);
COPY public.api_keys (id, user_id, hash, name, scopes, created_at, last_used_at) FROM stdin;
4efecbbb-3c59-40b2-8195-1e4e5cbcdff2	35ccf468-e98b-b770-62e3-53529265ef9b	f614543562f20f70eb10c3add4cdba24814433a10e14a4a1d81a0eeff90229a6	Script	{streams:read}	2026-12-29 15:39:13.430314+00	\N
\.
COPY public.audit_log (id, at, actor, action, target, ip, detail) FROM stdin;
1	2026-12-29 15:39:07.270283+00	\N	user.make_admin	user/c0edad158d375d72b90c21e57c3e7a37	\N	{}
2	2026-12-29 15:39:08.025118+00	\N	node.enrol	node/node-0	\N	{"by": "NODES_BOOTSTRAP"}
3	2026-12-29 15:39:11.254042+00	c0edad15-8d37-5d72-b90c-21e57c3e7a37	user.login	user/c0edad158d375d72b90c21e57c3e7a37	127.0.0.1	{}
4	2026-12-29 15:39:11.448355+00	35ccf468-e98b-b770-62e3-53529265ef9b	user.register	user/35ccf468e98bb77062e353529265ef9b	127.0.0.1	{}
5	2026-12-29 15:39:11.565948+00	47dce503-53be-16c5-39ce-98259808f32a	user.register	user/47dce50353be16c539ce98259808f32a	127.0.0.1	{}
6	2026-12-29 15:39:11.993939+00	\N	user.make_admin	user/35ccf468e98bb77062e353529265ef9b	\N	{}
7	2026-12-29 15:39:12.442248+00	35ccf468-e98b-b770-62e3-53529265ef9b	user.login	user/35ccf468e98bb77062e353529265ef9b	127.0.0.1	{}
8	2026-12-29 15:39:12.603473+00	47dce503-53be-16c5-39ce-98259808f32a	user.login	user/47dce50353be16c539ce98259808f32a	127.0.0.1	{}
9	2026-12-29 15:39:12.763385+00	47dce503-53be-16c5-39ce-98259808f32a	user.enable_totp	user/47dce50353be16c539ce98259808f32a	127.0.0.1	{}
10	2026-12-29 15:39:12.77978+00	35ccf468-e98b-b770-62e3-53529265ef9b	user.change_handle	user/35ccf468e98bb77062e353529265ef9b	127.0.0.1	{"handle": "renamed"}
11	2026-12-29 15:39:13.036392+00	35ccf468-e98b-b770-62e3-53529265ef9b	user.change_profile	user/35ccf468e98bb77062e353529265ef9b	127.0.0.1	{"picture": true}
12	2026-12-29 15:39:13.366234+00	35ccf468-e98b-b770-62e3-53529265ef9b	user.login	user/35ccf468e98bb77062e353529265ef9b	127.0.0.1	{}
13	2026-12-29 15:39:13.430314+00	35ccf468-e98b-b770-62e3-53529265ef9b	user.create_api_key	user/35ccf468e98bb77062e353529265ef9b	127.0.0.1	{"key": "4efecbbb-3c59-40b2-8195-1e4e5cbcdff2", "name": "Script", "scopes": ["streams:read"]}
14	2026-12-29 15:39:13.601176+00	35ccf468-e98b-b770-62e3-53529265ef9b	user.create	user/6fac88220214b391f487128993fd7c96	127.0.0.1	{"role": "user"}
15	2026-12-29 15:39:13.717536+00	35ccf468-e98b-b770-62e3-53529265ef9b	user.login	user/35ccf468e98bb77062e353529265ef9b	127.0.0.1	{}
16	2026-12-29 15:39:13.736751+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.create	stream/qfod2m7enpz9	127.0.0.1	{"title": "Évening show", "visibility": "private"}
17	2026-12-29 15:39:13.791358+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.create	stream/639azchzq8ob	127.0.0.1	{"title": "RTMP copy", "visibility": "public"}
18	2026-12-29 15:39:13.824428+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.create	stream/u46iw68bq2rr	127.0.0.1	{"title": "SRT copy", "visibility": "public"}
19	2026-12-29 15:39:13.881372+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.set_srt_passphrase	stream/u46iw68bq2rr	127.0.0.1	{}
20	2026-12-29 15:39:13.907376+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.create_output	stream/qfod2m7enpz9	127.0.0.1	{"host": "127.0.0.1", "name": "SRT"}
21	2026-12-29 15:39:13.946367+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.create_output	stream/qfod2m7enpz9	127.0.0.1	{"host": "127.0.0.1", "name": "RTMP"}
22	2026-12-29 15:39:13.987059+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.update	stream/qfod2m7enpz9	127.0.0.1	{"title": null, "visibility": null}
23	2026-12-29 15:39:14.053223+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.create_key	stream/qfod2m7enpz9	127.0.0.1	{"key": "8a56516b-62cc-4304-95d0-4ffb389a7139", "name": "Studio"}
24	2026-12-29 15:39:14.103805+00	35ccf468-e98b-b770-62e3-53529265ef9b	user.set_quota	user/35ccf468e98bb77062e353529265ef9b	127.0.0.1	{"restreams": 4, "ingest_kbps": 20000, "live_streams": 9, "stored_bytes": 5000000000, "transcoded_streams": 2}
25	2026-12-29 15:39:14.13968+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.set_srt_passphrase	stream/qfod2m7enpz9	127.0.0.1	{}
26	2026-12-29 15:39:14.182272+00	35ccf468-e98b-b770-62e3-53529265ef9b	webhook.create	webhook/59e5ab67-6fc6-441a-9170-075b1c20f215	127.0.0.1	{"host": "127.0.0.1", "events": ["stream.live", "stream.ended", "stream.encoder_changed", "session.started", "session.ended", "recording.ready"], "enabled": true}
27	2026-12-29 15:39:14.229212+00	35ccf468-e98b-b770-62e3-53529265ef9b	link.create	stream/qfod2m7enpz9	127.0.0.1	{"token": "05beb87bae6fe3b1c63985bbdb2b3d6f", "action": "play", "single_use": false, "ttl_seconds": 86400}
28	2026-12-29 15:39:31.903337+00	35ccf468-e98b-b770-62e3-53529265ef9b	recording.publish	stream/qfod2m7enpz9	127.0.0.1	{"title": "Trailer", "recording": "67e7385943554c568835532fe147dde4"}
29	2026-12-29 15:40:06.445305+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.create	stream/p3426vyf8bpt	127.0.0.1	{"title": "Camera", "visibility": "public"}
30	2026-12-29 15:40:06.476304+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.create	stream/5mpvg4v0un08	127.0.0.1	{"title": "Rerun", "visibility": "public"}
31	2026-12-29 15:40:06.514528+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.set_source	stream/p3426vyf8bpt	127.0.0.1	{"mode": "on_demand", "backup": false, "server": "http://127.83.0.1:18554", "recordings": 0}
32	2026-12-29 15:40:06.547848+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.set_source	stream/5mpvg4v0un08	127.0.0.1	{"mode": "always", "backup": false, "server": null, "recordings": 1}
33	2026-12-29 15:40:06.568696+00	35ccf468-e98b-b770-62e3-53529265ef9b	stream.create	stream/zs8magxc1ppu	127.0.0.1	{"title": "Stalled", "visibility": "public"}
\.
COPY public.audit_terms (term) FROM stdin;
user.make_admin
user/c0edad158d375d72b90c21e57c3e7a37
node.enrol
node/node-0
127.0.0.1
user.login
user.register
user/35ccf468e98bb77062e353529265ef9b
user/47dce50353be16c539ce98259808f32a
user.enable_totp
user.change_handle
user.change_profile
user.create_api_key
user.create
user/6fac88220214b391f487128993fd7c96
stream.create
stream/qfod2m7enpz9
stream/639azchzq8ob
stream/u46iw68bq2rr
stream.set_srt_passphrase
stream.create_output
stream.update
stream.create_key
user.set_quota
webhook.create
webhook/59e5ab67-6fc6-441a-9170-075b1c20f215
link.create
recording.publish
stream/p3426vyf8bpt
stream/5mpvg4v0un08
stream.set_source
stream/zs8magxc1ppu
\.
COPY public.broadcasts (id, stream_id, node, epoch, protocol, session_id, started_at, ended_at, reason, peak_viewers, stream_key, public, interrupted, reconnect_until, ended_epoch, backup) FROM stdin;
01a2c274-a78c-7ff4-a6b2-4093039a4a4e	qfod2m7enpz9	node-0	2	rtmp	e445aad9-2451-5a22-0a09-b02514e2c5df	2026-12-29 15:39:14.700834+00	2026-12-29 15:39:33.112579+00	client_left	0	c4c7461fbfd2e59737ec3241f5fe0c94b620091d847ba7f8fa3a34a26edb0615	f	f	2026-12-29 15:39:53.112579+00	2	t
01a2c274-ca79-7581-8c80-6bc716c122c6	639azchzq8ob	node-0	2	rtmp	df331eb0-dbab-bb81-7eaa-12b146d5f6a6	2026-12-29 15:39:23.65423+00	2026-12-29 15:39:53.380164+00	client_left	0	7d8fe3427bec203f60bc1b15dbfbdc99295e80a1e9bc75d8f58ed2c023fca09b	t	f	2026-12-29 15:40:13.380164+00	2	f
01a2c274-cb24-7175-8949-10351db6be3d	u46iw68bq2rr	node-0	1	srt	ac5053da-528a-d7ed-872e-275fd36d7c81	2026-12-29 15:39:23.818716+00	2026-12-29 15:39:43.927294+00	connection_lost	0	0c8e933b8b6558b097e03073a27d772da606df0ce0d6b27d08e5ae992ca4c484	t	f	2026-12-29 15:40:03.927294+00	1	f
01a2c275-73fc-7bb9-b9d0-66958efcaf86	zs8magxc1ppu	node-0	1	rtmp	c2739ec4-b5ef-dd5a-1db1-29849e5b95f3	2026-12-29 15:40:07.042286+00	2026-12-29 15:40:13.929901+00	client_left	0	b54e9b2dc8f567d22e796109c37bbc85b7739b66ef12a8c3083f2b4a8b755989	t	f	2026-12-29 15:40:33.929901+00	1	f
\.
COPY public.claims (stream_id, epoch, state, session_id, node, service, client_id, edge, protocol, client_ip, credential_kind, credential, broadcast_id, reserved_until, since, backup_session, silent_session, silent_since, ending_epoch) FROM stdin;
qfod2m7enpz9	2	free	e445aad9-2451-5a22-0a09-b02514e2c5df	node-0	u0p6t921	34jg90w4	edge-szobco8b	rtmp	127.0.0.1	stream_key	c4c7461fbfd2e59737ec3241f5fe0c94b620091d847ba7f8fa3a34a26edb0615	\N	\N	2026-12-29 15:39:33.112579+00	e445aad9-2451-5a22-0a09-b02514e2c5df	\N	\N	2
u46iw68bq2rr	1	free	ac5053da-528a-d7ed-872e-275fd36d7c81	node-0	u0p6t921	g3a92470	edge-szobco8b	srt	127.0.0.1	stream_key	0c8e933b8b6558b097e03073a27d772da606df0ce0d6b27d08e5ae992ca4c484	\N	\N	2026-12-29 15:39:43.927294+00	\N	ac5053da-528a-d7ed-872e-275fd36d7c81	2026-12-29 15:39:33.735807+00	1
639azchzq8ob	2	free	df331eb0-dbab-bb81-7eaa-12b146d5f6a6	node-0	u0p6t921	67t8jt6y	edge-szobco8b	rtmp	127.0.0.1	stream_key	7d8fe3427bec203f60bc1b15dbfbdc99295e80a1e9bc75d8f58ed2c023fca09b	\N	\N	2026-12-29 15:39:53.380164+00	\N	df331eb0-dbab-bb81-7eaa-12b146d5f6a6	2026-12-29 15:39:45.030263+00	2
zs8magxc1ppu	1	free	c2739ec4-b5ef-dd5a-1db1-29849e5b95f3	node-0	u0p6t921	n8655863	edge-szobco8b	rtmp	127.0.0.1	stream_key	b54e9b2dc8f567d22e796109c37bbc85b7739b66ef12a8c3083f2b4a8b755989	\N	\N	2026-12-29 15:40:13.929901+00	\N	\N	\N	1
\.
COPY public.deliveries (webhook_id, event, state, tries, since, next_at, tried_at, status, error) FROM stdin;
59e5ab67-6fc6-441a-9170-075b1c20f215	2	delivered	1	2026-12-29 15:39:14.700834+00	2026-12-29 15:39:17.12621+00	2026-12-29 15:39:15.12621+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	3	delivered	1	2026-12-29 15:39:17.618557+00	2026-12-29 15:39:20.136564+00	2026-12-29 15:39:18.136564+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	4	delivered	1	2026-12-29 15:39:18.10038+00	2026-12-29 15:39:20.138238+00	2026-12-29 15:39:18.138238+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	5	delivered	1	2026-12-29 15:39:18.113086+00	2026-12-29 15:39:20.163341+00	2026-12-29 15:39:18.163341+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	7	delivered	1	2026-12-29 15:39:23.65423+00	2026-12-29 15:39:26.187631+00	2026-12-29 15:39:24.187631+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	6	delivered	1	2026-12-29 15:39:23.482483+00	2026-12-29 15:39:26.187927+00	2026-12-29 15:39:24.187927+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	8	delivered	1	2026-12-29 15:39:23.818716+00	2026-12-29 15:39:26.190218+00	2026-12-29 15:39:24.190218+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	9	delivered	1	2026-12-29 15:39:31.516575+00	2026-12-29 15:39:34.246017+00	2026-12-29 15:39:32.246017+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	10	delivered	1	2026-12-29 15:39:33.112579+00	2026-12-29 15:39:35.351939+00	2026-12-29 15:39:33.351939+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	11	delivered	1	2026-12-29 15:39:53.380164+00	2026-12-29 15:39:56.376253+00	2026-12-29 15:39:54.376253+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	12	delivered	1	2026-12-29 15:40:04.311874+00	2026-12-29 15:40:06.348112+00	2026-12-29 15:40:04.348112+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	13	delivered	1	2026-12-29 15:40:07.042286+00	2026-12-29 15:40:09.348166+00	2026-12-29 15:40:07.348166+00	204	\N
59e5ab67-6fc6-441a-9170-075b1c20f215	14	delivered	1	2026-12-29 15:40:13.929901+00	2026-12-29 15:40:16.3476+00	2026-12-29 15:40:14.3476+00	204	\N
\.
COPY public.events (seq, id, at, type, subject, data, owner_id) FROM stdin;
1	b3cdfcdf-2866-4ab0-903d-4f0b3e85b7ec	2026-12-29 15:39:12.080201+00	node.up	node/node-0	{"node": "node-0"}	\N
2	bd619a0d-95b4-4354-934c-beee49811cd2	2026-12-29 15:39:14.700834+00	stream.live	stream/qfod2m7enpz9	{"owner": "35ccf468e98bb77062e353529265ef9b", "title": "Évening show", "stream": "qfod2m7enpz9", "metadata": {"room": "7"}, "protocol": "rtmp", "broadcast": "01a2c274a78c7ff4a6b24093039a4a4e", "started_at": "2026-12-29T15:39:14.700834Z", "description": "Live from Zürich"}	35ccf468-e98b-b770-62e3-53529265ef9b
3	016307f8-ee2a-4251-9167-fd1cf62643ea	2026-12-29 15:39:17.618557+00	stream.encoder_changed	stream/qfod2m7enpz9	{"owner": "35ccf468e98bb77062e353529265ef9b", "title": "Évening show", "reason": "client_left", "stream": "qfod2m7enpz9", "metadata": {"room": "7"}, "protocol": "rtmp", "broadcast": "01a2c274a78c7ff4a6b24093039a4a4e", "description": "Live from Zürich", "active_encoder": "backup"}	35ccf468-e98b-b770-62e3-53529265ef9b
4	d061b73c-fc7e-4832-ad5c-25165addb5d3	2026-12-29 15:39:18.10038+00	session.started	session/360e143abd9adbeafc30f192d016ddce	{"stream": "qfod2m7enpz9", "session": "360e143abd9adbeafc30f192d016ddce", "metadata": {"room": "7"}, "protocol": "rtmp", "started_at": "2026-12-29T15:39:15.506000Z"}	35ccf468-e98b-b770-62e3-53529265ef9b
5	3145ae5c-2ea6-46a5-a76b-3c3c5e025427	2026-12-29 15:39:18.113086+00	session.ended	session/360e143abd9adbeafc30f192d016ddce	{"bytes": 11776, "reason": "client_left", "stream": "qfod2m7enpz9", "session": "360e143abd9adbeafc30f192d016ddce", "ended_at": "2026-12-29T15:39:17.377000Z", "metadata": {"room": "7"}, "protocol": "rtmp", "started_at": "2026-12-29T15:39:15.506000Z"}	35ccf468-e98b-b770-62e3-53529265ef9b
6	21930c76-33d9-4e52-b48b-aa88e8859c40	2026-12-29 15:39:23.482483+00	recording.ready	stream/qfod2m7enpz9	{"gaps": 0, "bytes": 35565, "title": "Évening show", "stream": "qfod2m7enpz9", "metadata": {"room": "7"}, "recording": "56a3dd61213b46e4a0f4b4abadde90b2", "started_at": "2026-12-29T15:39:14.700834Z", "duration_ms": 6152}	35ccf468-e98b-b770-62e3-53529265ef9b
7	66c8cf2b-2aa6-454b-8c7e-74fba86ceb2c	2026-12-29 15:39:23.65423+00	stream.live	stream/639azchzq8ob	{"owner": "35ccf468e98bb77062e353529265ef9b", "title": "RTMP copy", "stream": "639azchzq8ob", "protocol": "rtmp", "broadcast": "01a2c274ca7975818c806bc716c122c6", "started_at": "2026-12-29T15:39:23.654230Z"}	35ccf468-e98b-b770-62e3-53529265ef9b
8	b02afdf8-c3bb-4a56-bad1-3e5cc2778856	2026-12-29 15:39:23.818716+00	stream.live	stream/u46iw68bq2rr	{"owner": "35ccf468e98bb77062e353529265ef9b", "title": "SRT copy", "stream": "u46iw68bq2rr", "protocol": "srt", "broadcast": "01a2c274cb247175894910351db6be3d", "started_at": "2026-12-29T15:39:23.818716Z"}	35ccf468-e98b-b770-62e3-53529265ef9b
9	d1fef115-d97b-4323-8aa4-56d43cfc863d	2026-12-29 15:39:31.516575+00	recording.ready	stream/qfod2m7enpz9	{"gaps": 0, "bytes": 41551, "title": "Évening show", "stream": "qfod2m7enpz9", "metadata": {"room": "7"}, "recording": "67e7385943554c568835532fe147dde4", "started_at": "2026-12-29T15:39:23.879227Z", "duration_ms": 7208}	35ccf468-e98b-b770-62e3-53529265ef9b
10	9acb6af6-85c2-4803-8cce-c58ba9c38d9b	2026-12-29 15:39:33.112579+00	stream.ended	stream/qfod2m7enpz9	{"owner": "35ccf468e98bb77062e353529265ef9b", "title": "Évening show", "reason": "client_left", "stream": "qfod2m7enpz9", "ended_at": "2026-12-29T15:39:33.112579Z", "metadata": {"room": "7"}, "protocol": "rtmp", "broadcast": "01a2c274a78c7ff4a6b24093039a4a4e", "started_at": "2026-12-29T15:39:14.700834Z", "description": "Live from Zürich", "peak_viewers": 0}	35ccf468-e98b-b770-62e3-53529265ef9b
11	52d30220-0283-46fa-8217-16751ee5d477	2026-12-29 15:39:53.380164+00	stream.ended	stream/639azchzq8ob	{"owner": "35ccf468e98bb77062e353529265ef9b", "title": "RTMP copy", "reason": "client_left", "stream": "639azchzq8ob", "ended_at": "2026-12-29T15:39:53.380164Z", "protocol": "rtmp", "broadcast": "01a2c274ca7975818c806bc716c122c6", "started_at": "2026-12-29T15:39:23.654230Z", "peak_viewers": 0}	35ccf468-e98b-b770-62e3-53529265ef9b
12	5c2a38a6-f03c-4618-85b8-2a5218191cad	2026-12-29 15:40:04.311874+00	stream.ended	stream/u46iw68bq2rr	{"owner": "35ccf468e98bb77062e353529265ef9b", "title": "SRT copy", "reason": "connection_lost", "stream": "u46iw68bq2rr", "ended_at": "2026-12-29T15:39:43.927294Z", "protocol": "srt", "broadcast": "01a2c274cb247175894910351db6be3d", "started_at": "2026-12-29T15:39:23.818716Z", "peak_viewers": 0}	35ccf468-e98b-b770-62e3-53529265ef9b
13	8875e82e-38cd-4efa-9eb9-8013af38f38e	2026-12-29 15:40:07.042286+00	stream.live	stream/zs8magxc1ppu	{"owner": "35ccf468e98bb77062e353529265ef9b", "title": "Stalled", "stream": "zs8magxc1ppu", "protocol": "rtmp", "broadcast": "01a2c27573fc7bb9b9d066958efcaf86", "started_at": "2026-12-29T15:40:07.042286Z"}	35ccf468-e98b-b770-62e3-53529265ef9b
14	36e34c0a-57d3-4203-95bd-e540741ee0a0	2026-12-29 15:40:13.929901+00	stream.ended	stream/zs8magxc1ppu	{"owner": "35ccf468e98bb77062e353529265ef9b", "title": "Stalled", "reason": "client_left", "stream": "zs8magxc1ppu", "ended_at": "2026-12-29T15:40:13.929901Z", "protocol": "rtmp", "broadcast": "01a2c27573fc7bb9b9d066958efcaf86", "started_at": "2026-12-29T15:40:07.042286Z", "peak_viewers": 0}	35ccf468-e98b-b770-62e3-53529265ef9b
\.
COPY public.former_handles (handle, user_id, until) FROM stdin;
admin2	c0edad15-8d37-5d72-b90c-21e57c3e7a37	2027-03-29 15:39:07.270283+00
zoe-owner	35ccf468-e98b-b770-62e3-53529265ef9b	2027-03-29 15:39:12.77978+00
\.
COPY public.merged_views (id, view_id, bytes) FROM stdin;
19cd36bd-dfba-429f-9c5a-d47484f90c0b	360e143a-bd9a-dbea-fc30-f192d016ddce	0
\.
COPY public.node_failures (stream_id, node, service, at) FROM stdin;
639azchzq8ob	gone	a1b2c3d4	2026-12-29 15:40:20.39691+00
\.
COPY public.node_loads (node, streams) FROM stdin;
node-0	0
\.
COPY public.nodes (id, api, http, rtmp, srt, rtc, public, weight, zone, streams_max, clients_max, bandwidth_kbps_max, secret_hash, secret_previous_hash, secret_previous_until, cordoned_at, drain_deadline, created_at, srt_encrypted, last_event, region) FROM stdin;
node-0	\N	\N	\N	\N	\N	{}	1	\N	\N	\N	\N	dc83916dedb0e873fde30553b4b12d2cc128e94d95e4296f24ce0a2efb436a51	\N	\N	\N	\N	2026-12-29 15:39:08.025118+00	f	node.up	\N
\.
COPY public.outputs (id, stream_id, name, url, stream_key, enabled, created_at, state, error, kbps, edge, lease_until, latency_ms) FROM stdin;
18a8bff9-cd59-4961-aead-bac0723cb8cf	qfod2m7enpz9	RTMP	rtmp://127.0.0.1:1975/live	\\xcac970115ad2d38aefcb951b20a0270e81fa2447d6a01deba58d18cda3cb0f59e1a2068b371283c7ac16b25e99a6f433e76e7fe21962fb15beba5f968664ce70a3a2cb60b6301ab8477246bfe18417	t	2026-12-29 15:39:13.946367+00	connecting	\N	0	edge-szobco8b	2026-12-29 15:39:57.297115+00	\N
8a49b4a4-cca5-4882-b13c-2ed245c11752	qfod2m7enpz9	SRT	srt://127.0.0.1:10120	\\x71355a85c2a5096d0d8e8a7dce2fc93956ed5bf74fce29381271eef525b1cdef2550f65bb1b92696a96caa47676339f81c698039ecdfb182c8d83c068c99794dc4392ed6feab05bafe41b435c99cdebd97e211f2ffc3d043cbc76e003df637152efc9e64d87464fd329ccaee41a7f8a7	t	2026-12-29 15:39:13.907376+00	connecting	\N	0	edge-szobco8b	2026-12-29 15:39:57.297115+00	\N
\.
COPY public.owed_kicks (id, node, service, client_id, reason, created_at, next_at, tries) FROM stdin;
1	gone	a1b2c3d4	e5f6g7h8	kicked	2026-12-29 15:40:20.387043+00	2026-12-29 16:40:20.387043+00	0
\.
COPY public.password_resets (user_id, hash, expires_at) FROM stdin;
6fac8822-0214-b391-f487-128993fd7c96	80ef5730099b3917f1ce357ba826b6ee5e35369e7e95b1f74e1f0626b05a126e	2027-01-05 15:39:13.6035+00
\.
COPY public.pictures (id, user_id, stream_id, type, bytes) FROM stdin;
bbb24511-5deb-4c07-ad01-f2bf6cd2db30	35ccf468-e98b-b770-62e3-53529265ef9b	\N	image/png	\\x89504e470d0a1a0a0000000d49484452000000800000008008020000004c5cf69c00000009704859730000000100000001004f25c4d60000015a49444154789cedce410900301004b1f5eff9a032f298420464b77d901fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc43dce4c43b23e45fee30000000049454e44ae426082
\.
COPY public.reconnects (id, broadcast_id, stream_id, lost_session, lost_key, lost_at, resumed_at) FROM stdin;
01a2c274-b2ef-7869-9394-168906bc5a81	01a2c274-a78c-7ff4-a6b2-4093039a4a4e	qfod2m7enpz9	bc936219-e3bf-a138-a08f-0c8565a02a51	c4c7461fbfd2e59737ec3241f5fe0c94b620091d847ba7f8fa3a34a26edb0615	2026-12-29 15:39:17.431178+00	2026-12-29 15:39:17.618557+00
01a2c275-1d00-7f96-ac33-640c37f08bfa	01a2c274-ca79-7581-8c80-6bc716c122c6	639azchzq8ob	a538d15a-d40f-68d1-3c8a-8133b3d47e52	7d8fe3427bec203f60bc1b15dbfbdc99295e80a1e9bc75d8f58ed2c023fca09b	2026-12-29 15:39:43.646136+00	2026-12-29 15:39:44.774242+00
\.
COPY public.recording_batches (recording_id, batch, bytes, backlog, captured_epoch, closed, reported_at) FROM stdin;
56a3dd61-213b-46e4-a0f4-b4abadde90b2	2746558945	41353	0	1	t	2026-12-29 15:39:23.450265+00
67e73859-4355-4c56-8835-532fe147dde4	4032491975	48495	0	1	t	2026-12-29 15:39:31.461194+00
758661a9-eaf7-43d7-8a20-dfda7b11f1d5	2574409735	44680	3	1	f	2026-12-29 15:40:27.529852+00
\.
COPY public.recording_checks (recording_id, session_id, checked_ms, audio_ms, video_ms, segment_ms, closed, only_copy, reported_at) FROM stdin;
56a3dd61-213b-46e4-a0f4-b4abadde90b2	bc936219-e3bf-a138-a08f-0c8565a02a51	1798558757864	1798558757367	1798558757172	1798558756783	t	t	2026-12-29 15:39:19.394812+00
56a3dd61-213b-46e4-a0f4-b4abadde90b2	e445aad9-2451-5a22-0a09-b02514e2c5df	1798558760703	1798558760697	1798558760494	1798558759807	t	t	2026-12-29 15:39:21.410995+00
67e73859-4355-4c56-8835-532fe147dde4	e445aad9-2451-5a22-0a09-b02514e2c5df	1798558764709	1798558764694	1798558764508	1798558763807	t	t	2026-12-29 15:39:25.470237+00
758661a9-eaf7-43d7-8a20-dfda7b11f1d5	c2739ec4-b5ef-dd5a-1db1-29849e5b95f3	1798558816202	1798558813877	1798558813689	1798558813094	t	t	2026-12-29 15:40:17.523828+00
\.
COPY public.recording_edges (edge, problem, segments_waiting, free_bytes, reported_at, marker) FROM stdin;
edge-szobco8b	store_unavailable	3	73091629056	2026-12-29 15:40:27.546971+00	dad67e59cb8f7629a83d63d3a31e4665660acc61a87d08e52338b2c5e938b862
\.
COPY public.recording_holes (recording_id, video, from_ms, until_ms) FROM stdin;
67e73859-4355-4c56-8835-532fe147dde4	t	1000	2000
\.
COPY public.recording_publishes (recording_id, node, service, epoch, session_id, protocol, since, ended_at) FROM stdin;
56a3dd61-213b-46e4-a0f4-b4abadde90b2	node-0	u0p6t921	1	bc936219-e3bf-a138-a08f-0c8565a02a51	rtmp	2026-12-29 15:39:14.700834+00	2026-12-29 15:39:17.431178+00
758661a9-eaf7-43d7-8a20-dfda7b11f1d5	node-0	u0p6t921	1	c2739ec4-b5ef-dd5a-1db1-29849e5b95f3	rtmp	2026-12-29 15:40:07.042286+00	2026-12-29 15:40:13.929901+00
\.
COPY public.recording_store (singleton, marker, reported_at) FROM stdin;
t	dad67e59cb8f7629a83d63d3a31e4665660acc61a87d08e52338b2c5e938b862	2026-12-29 15:40:27.542254+00
\.
COPY public.recordings (id, stream_id, title, started_at, stopped_at, finished_at, deleted_at, duration_ms, bytes, gaps, edge, turn, lease_until, private, problem, revision, missing_track) FROM stdin;
56a3dd61-213b-46e4-a0f4-b4abadde90b2	qfod2m7enpz9	Évening show	2026-12-29 15:39:14.700834+00	2026-12-29 15:39:19.842244+00	2026-12-29 15:39:23.482483+00	\N	6152	35565	0	\N	1	\N	t	\N	0	\N
67e73859-4355-4c56-8835-532fe147dde4	qfod2m7enpz9	Trailer	2026-12-29 15:39:23.879227+00	2026-12-29 15:39:24.053494+00	2026-12-29 15:39:31.516575+00	\N	7208	41551	0	\N	1	\N	f	\N	0	\N
758661a9-eaf7-43d7-8a20-dfda7b11f1d5	zs8magxc1ppu	Stalled	2026-12-29 15:40:07.042286+00	\N	\N	\N	0	44680	0	edge-szobco8b	1	2026-12-29 15:40:33.556422+00	f	\N	0	\N
\.
COPY public.refinery_schema_history (version, name, applied_on, checksum) FROM stdin;
1	accounts_streams	2026-12-29T15:39:04.740390854Z	2245594985273934169
2	claims_broadcasts	2026-12-29T15:39:04.906440449Z	8983147452312315236
3	nodes	2026-12-29T15:39:05.012174402Z	739699378840309628
5	claims_load	2026-12-29T15:39:05.05053555Z	2933141333758946798
6	node_srt_encrypted	2026-12-29T15:39:05.074427471Z	11198828847859356961
7	account_changes	2026-12-29T15:39:05.083484622Z	5417243086710418870
8	own_accounts	2026-12-29T15:39:05.126581407Z	8585503449825505919
9	stream_keys	2026-12-29T15:39:05.143822625Z	3264049807261311521
10	share_links	2026-12-29T15:39:05.208967318Z	18141250067170393075
11	streamers	2026-12-29T15:39:05.231399166Z	8238402708656959430
12	broadcasts_at	2026-12-29T15:39:05.257325226Z	10953202911419361117
13	reserved_handles	2026-12-29T15:39:05.270472436Z	13020296561873343356
14	webhooks	2026-12-29T15:39:05.276939417Z	1791410910152035902
15	pictures	2026-12-29T15:39:05.355048418Z	12908265838455728515
16	api_keys	2026-12-29T15:39:05.400447024Z	6031937702724739805
17	recordings	2026-12-29T15:39:05.437567208Z	6748254089625833063
18	company_login	2026-12-29T15:39:05.486455138Z	17875833928299638704
19	outputs	2026-12-29T15:39:05.492955181Z	9393737396579852123
20	totp	2026-12-29T15:39:05.513473064Z	16453737369234906827
21	views	2026-12-29T15:39:05.521721961Z	10928460341488897102
22	session_events	2026-12-29T15:39:05.541920927Z	10085585355468221761
23	session_started	2026-12-29T15:39:05.547934007Z	4271794636776222344
24	broadcast_reasons	2026-12-29T15:39:05.553004372Z	10527509154087137723
25	stream_health	2026-12-29T15:39:05.56203288Z	8632812365705241132
27	recordings_durable	2026-12-29T15:39:05.58168941Z	16731157390838283809
28	sso_issuer	2026-12-29T15:39:05.658449004Z	805955403306699478
29	quotas	2026-12-29T15:39:05.67375672Z	12965321717977481032
30	webhook_pause	2026-12-29T15:39:05.694053088Z	16714722492648095736
31	retention_statistics	2026-12-29T15:39:05.703220105Z	3900271994289052723
32	reconnects	2026-12-29T15:39:05.787551599Z	13994468352511600791
33	srt	2026-12-29T15:39:05.88257189Z	18275358585349077048
34	transcoding	2026-12-29T15:39:05.934523658Z	685413006963647994
35	access	2026-12-29T15:39:05.938414254Z	14455481505368208532
36	recording_checks	2026-12-29T15:39:05.942090929Z	15922571025527329408
37	account_webhooks	2026-12-29T15:39:05.966813586Z	18274721612223490117
38	application_data	2026-12-29T15:39:05.984625161Z	16009429923874358757
39	allowed_sites	2026-12-29T15:39:05.994267808Z	9211989065214717007
40	latency	2026-12-29T15:39:06.005283287Z	17520545778196164897
41	node_regions	2026-12-29T15:39:06.007702357Z	4030380027313163475
42	sources	2026-12-29T15:39:06.027438526Z	13205499895518261202
\.
COPY public.refresh_families (id, user_id, created_at, revoked_at, revoked_reason, browser, system, ip, used_at) FROM stdin;
add7aa22-29e5-d9f4-f348-f1009ffc0c2a	c0edad15-8d37-5d72-b90c-21e57c3e7a37	2026-12-29 15:39:11.254042+00	\N	\N	\N	\N	127.0.0.1	2026-12-29 15:39:11.254042+00
34054cb0-11f7-6e17-ec3f-fe5f1b18d438	35ccf468-e98b-b770-62e3-53529265ef9b	2026-12-29 15:39:12.442248+00	\N	\N	\N	\N	127.0.0.1	2026-12-29 15:39:12.442248+00
f32d5bb3-a47f-4bdc-9725-a24e291b2b36	47dce503-53be-16c5-39ce-98259808f32a	2026-12-29 15:39:12.603473+00	\N	\N	\N	\N	127.0.0.1	2026-12-29 15:39:12.603473+00
6107f304-6d2e-763f-ab6e-adbe035c751f	35ccf468-e98b-b770-62e3-53529265ef9b	2026-12-29 15:39:13.366234+00	\N	\N	\N	\N	127.0.0.1	2026-12-29 15:39:13.366234+00
3fdcd787-a584-94a6-5ea7-c0ebea50c790	35ccf468-e98b-b770-62e3-53529265ef9b	2026-12-29 15:39:13.717536+00	\N	\N	\N	\N	127.0.0.1	2026-12-29 15:39:13.717536+00
\.
COPY public.refresh_tokens (hash, family_id, created_at, expires_at, used_at, used_client, successor_salt) FROM stdin;
045bfae0ee3fa656b87347d194c2eecb5d7461407a2fb24c7d30a767e1b40645	add7aa22-29e5-d9f4-f348-f1009ffc0c2a	2026-12-29 15:39:11.254042+00	2027-01-28 15:39:11.258017+00	\N	\N	\N
626c40ef7795cfa3c0ddeba056dfae85d3f6385d957770c5d494848cc71cf079	34054cb0-11f7-6e17-ec3f-fe5f1b18d438	2026-12-29 15:39:12.442248+00	2027-01-28 15:39:12.450814+00	\N	\N	\N
a04b63c05c23cf222215568a0750e5cc8515428acafc0c223fce5cf1072779a5	f32d5bb3-a47f-4bdc-9725-a24e291b2b36	2026-12-29 15:39:12.603473+00	2027-01-28 15:39:12.609201+00	\N	\N	\N
75de358d5aef3842467705a037213da074c47f127b9c221b3a55106b0be6ed7a	6107f304-6d2e-763f-ab6e-adbe035c751f	2026-12-29 15:39:13.366234+00	2027-01-28 15:39:13.378904+00	\N	\N	\N
aa0583649f1be9699e01c818c563c559844b5a633f6c8c8a86cad6b1c68650c4	3fdcd787-a584-94a6-5ea7-c0ebea50c790	2026-12-29 15:39:13.717536+00	2027-01-28 15:39:13.71956+00	\N	\N	\N
\.
COPY public.samples (stream_id, at, viewers, kbps_in, kbps_out) FROM stdin;
qfod2m7enpz9	2026-12-29 15:39:18.099+00	0	0	0
u46iw68bq2rr	2026-12-29 15:39:28.198+00	0	0	0
639azchzq8ob	2026-12-29 15:39:28.198+00	0	0	0
qfod2m7enpz9	2026-12-29 15:39:28.198+00	0	0	0
u46iw68bq2rr	2026-12-29 15:39:38.387+00	0	0	0
639azchzq8ob	2026-12-29 15:39:38.387+00	0	0	0
639azchzq8ob	2026-12-29 15:39:48.25+00	0	0	0
zs8magxc1ppu	2026-12-29 15:40:08.118+00	0	0	0
\.
COPY public.secrets (id, kind, public_key, sealed, created_at, active_from, honoured_until) FROM stdin;
1e61bfeb-a2c1-99cb-bd13-a624b01e1af2	cluster	\N	\\x3c7eb69b9e9ac79bb84f6a5122319cc06a62d29eb49f3f3c892c57bfa5b750ce5d94970e8d3c07f18808e80b0b754e90ed87a25ff40b5a0e3b100fe9	2026-12-29 15:39:06.120952+00	2026-12-29 15:39:06.120952+00	\N
cd132529-8a90-1d26-4d83-6e8c9c6daf73	stream_key	\N	\\x222d3c82a049d2287a88e19343f6fe5d6b4fd91f9b0c50ff799d7cce62ec3fe59ce0403bad940cf14c8e900a0c51270df3c714c2be5edd7a3e0ecbc8	2026-12-29 15:39:06.120952+00	2026-12-29 15:39:06.120952+00	\N
c31156d3-4d6f-7b48-f41c-059f9af27932	token_key	\\x6736d1b18470650cc1963279b920b681ee6547125d5457b3218c99b5a258656d	\\xb091b678d40004ac6d9459bb6e9142ca31704d18eb531531b5ef9ea83d10c2755598cae6cc85636fcbd9a92a0d9542f1e1a79809b9d20ca1b12e0abc8db621caee1b47fab14ffda4340d595e	2026-12-29 15:39:06.120952+00	2026-12-29 15:39:06.120952+00	\N
\.
COPY public.sources (id, stream_id, credential, server, address, recordings, start_at, repeats, mode, backup, zone, wanted_until, state, error, edge, taken_at, lease_until, previous_edge, released_at) FROM stdin;
9f0eea4b-c9d3-4960-b8f0-5d9a1bdd4a79	p3426vyf8bpt	7dcfd1423b570368954db455e9d4f315653e89caf3ced5c6b29902f9f059c71a	http://127.83.0.1:18554	\\x8f66f271bd3f959d2477bfa85c29f17723e77f834a7284e8ba345135c7fb2bf387b39821971fd4cd81f58b302582acd0b48c12316dc680c187728e32f5794440dcfc77af9e95c6bf1781849b62809b8ebf7f1e235cf150b51797a7acd80693ee31e85d532f95777ddd8e308f4db5f2f110cef598	{}	\N	f	on_demand	f	\N	\N	connecting	\N	\N	\N	2026-12-29 15:40:06.514528+00	\N	\N
7a7f3b56-e220-4011-b34d-c1b9f5997bd9	5mpvg4v0un08	10c18694cbec2a987b742e20dd6d30048a2ebfbf886a2f2666b421633ffee373	\N	\N	{67e73859-4355-4c56-8835-532fe147dde4}	2027-01-05 15:40:06.526158+00	t	always	f	\N	\N	connecting	\N	\N	\N	2026-12-29 15:40:06.547848+00	\N	\N
\.
COPY public.srt_passphrases (id, stream_id, passphrase) FROM stdin;
7915663e-19e9-4b4b-af69-8d2961c255c7	u46iw68bq2rr	\\x99d2b488d8737235ce333151111bac3ea7df0dd55fbac961790751e37b8164ca37add619d08ecdd071131ddece2e8a861359565d57f3ca8828e097d0
a16b10c9-279e-41cd-8bd5-4766849b5e7d	qfod2m7enpz9	\\xbf312df0436d76ac039bbc9b0e9d59bc34ad971e7728bd039e603e9819585598fbc58117f5615308ffc805ecb4d68a22bcc1d92c3db2511d7c4e2602
\.
COPY public.standbys (stream_id, session_id, protocol, credential_kind, credential, backup, since, silent_since, lease_until) FROM stdin;
qfod2m7enpz9	f159a2d1-626d-4d76-b572-266bd5f2f9ef	rtmp	stream_key	c4c7461fbfd2e59737ec3241f5fe0c94b620091d847ba7f8fa3a34a26edb0615	t	2026-12-29 15:40:20.410215+00	\N	2026-12-29 15:40:20.410215+00
\.
COPY public.stream_health (stream_id, session_id, health, media, transcoding_since) FROM stdin;
u46iw68bq2rr	ac5053da-528a-d7ed-872e-275fd36d7c81	{"srt": {"rtt_ms": 20.7, "encrypted": true, "latency_ms": 242, "packets_lost": 0, "packets_dropped": 0, "packets_received": 91, "packets_retransmitted": 0}, "audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 26, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "warning", "warnings": [{"code": "stalls", "remedy": "Lower the bitrate, use a wired connection, and check the encoder's CPU load.", "message": "Media stopped arriving from the encoder in the last minute, so playback froze.", "severity": "warning"}]}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
639azchzq8ob	df331eb0-dbab-bb81-7eaa-12b146d5f6a6	{"audio": {"kbps": 10, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 0, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false}, "stalls": 0, "status": "warning", "warnings": [{"code": "stalls", "remedy": "Lower the bitrate, use a wired connection, and check the encoder's CPU load.", "message": "Media stopped arriving from the encoder in the last minute, so playback froze.", "severity": "warning"}]}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
qfod2m7enpz9	e445aad9-2451-5a22-0a09-b02514e2c5df	{"audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 25, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
zs8magxc1ppu	c2739ec4-b5ef-dd5a-1db1-29849e5b95f3	{"audio": {"kbps": 6, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 27, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
\.
COPY public.stream_keys (hash, stream_id, created_at, expires_at, id, name) FROM stdin;
c4c7461fbfd2e59737ec3241f5fe0c94b620091d847ba7f8fa3a34a26edb0615	qfod2m7enpz9	2026-12-29 15:39:13.736751+00	\N	b402906a-5d0f-4e13-9885-a61c7d3464f8	\N
7d8fe3427bec203f60bc1b15dbfbdc99295e80a1e9bc75d8f58ed2c023fca09b	639azchzq8ob	2026-12-29 15:39:13.791358+00	\N	c1ee27ca-490f-4d80-8f4b-e5000e37101c	\N
0c8e933b8b6558b097e03073a27d772da606df0ce0d6b27d08e5ae992ca4c484	u46iw68bq2rr	2026-12-29 15:39:13.824428+00	\N	db22c4a0-b86d-4010-a380-d7155e4d531f	\N
073c056d3a401fd306b1c4e4f1d135345bbfe089937a2a150f2e28d4c1ff5be0	qfod2m7enpz9	2026-12-29 15:39:14.053223+00	\N	8a56516b-62cc-4304-95d0-4ffb389a7139	Studio
498e884f5cf6fb0bdc3a1174052eabadedd9a2c2323eeffdf9c4564f65223c96	p3426vyf8bpt	2026-12-29 15:40:06.445305+00	\N	97bd83b6-2c5e-4bd1-81f2-9a594d150a19	\N
9a2b7b454685bc1a4f083d282e9767314e0262dc9f013d5e942625f8e02fde01	5mpvg4v0un08	2026-12-29 15:40:06.476304+00	\N	4293429a-fa46-4a1d-8630-c052514637cd	\N
b54e9b2dc8f567d22e796109c37bbc85b7739b66ef12a8c3083f2b4a8b755989	zs8magxc1ppu	2026-12-29 15:40:06.568696+00	\N	d72fee7e-95f4-429c-a8af-3e674d3009fb	\N
\.
COPY public.streams (id, owner_id, title, visibility, created_at, updated_at, deleted_at, starts_at, record, private_media_at, erased_at, ladder, description, metadata, allowed_sites, latency, slate) FROM stdin;
639azchzq8ob	35ccf468-e98b-b770-62e3-53529265ef9b	RTMP copy	public	2026-12-29 15:39:13.791358+00	2026-12-29 15:39:13.791358+00	\N	\N	f	\N	\N	\N	\N	{}	\N	\N	f
u46iw68bq2rr	35ccf468-e98b-b770-62e3-53529265ef9b	SRT copy	public	2026-12-29 15:39:13.824428+00	2026-12-29 15:39:13.824428+00	\N	\N	f	\N	\N	\N	\N	{}	\N	\N	f
qfod2m7enpz9	35ccf468-e98b-b770-62e3-53529265ef9b	Évening show	private	2026-12-29 15:39:13.736751+00	2026-12-29 15:39:14.053223+00	\N	\N	t	\N	\N	{240p}	Live from Zürich	{"room": "7"}	\N	mobile	f
p3426vyf8bpt	35ccf468-e98b-b770-62e3-53529265ef9b	Camera	public	2026-12-29 15:40:06.445305+00	2026-12-29 15:40:06.445305+00	\N	\N	f	\N	\N	\N	\N	{}	\N	\N	t
5mpvg4v0un08	35ccf468-e98b-b770-62e3-53529265ef9b	Rerun	public	2026-12-29 15:40:06.476304+00	2026-12-29 15:40:06.476304+00	\N	\N	f	\N	\N	\N	\N	{}	{https://example.org}	\N	t
zs8magxc1ppu	35ccf468-e98b-b770-62e3-53529265ef9b	Stalled	public	2026-12-29 15:40:06.568696+00	2026-12-29 15:40:06.568696+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f
\.
COPY public.tokens (id, stream_id, made_by, action, single_use, ip, created_at, expires_at, revoked_at, code_hash, name, viewer_id) FROM stdin;
890b0a70-eb89-65d1-e226-8e3a2b659ead	qfod2m7enpz9	35ccf468-e98b-b770-62e3-53529265ef9b	play	f	\N	2026-12-29 15:39:13+00	2026-12-29 16:39:13+00	\N	\N	\N	\N
627b516b-bc47-be4f-a19f-8060695cfcd3	qfod2m7enpz9	35ccf468-e98b-b770-62e3-53529265ef9b	play	f	\N	2026-12-29 15:39:14+00	2026-12-29 16:39:14+00	\N	\N	\N	viewer-7
05beb87b-ae6f-e3b1-c639-85bbdb2b3d6f	qfod2m7enpz9	35ccf468-e98b-b770-62e3-53529265ef9b	play	f	\N	2026-12-29 15:39:14+00	2026-12-30 15:39:14+00	\N	2b9fd2a5da1a5db43e44e0d0e39517f45d47a7ceb1b8d2ae5f24174871d0a460	Guests	\N
4f061fd3-a00e-eb04-f4eb-ad21062fba1a	qfod2m7enpz9	35ccf468-e98b-b770-62e3-53529265ef9b	play	f	\N	2026-12-29 15:40:04+00	2026-12-29 15:41:04+00	\N	\N	\N	\N
b1a17d91-b13f-c644-58ab-29544838d5db	qfod2m7enpz9	35ccf468-e98b-b770-62e3-53529265ef9b	play	f	\N	2026-12-29 15:40:05+00	2026-12-29 15:41:05+00	\N	\N	\N	\N
29bf3558-6b3f-5bd7-2cd3-86a4cad52c7e	qfod2m7enpz9	35ccf468-e98b-b770-62e3-53529265ef9b	play	f	\N	2026-12-29 15:40:06+00	2026-12-29 15:41:06+00	\N	\N	\N	\N
\.
COPY public.user_quotas (user_id, stored_bytes, live_streams, ingest_kbps, restreams, exceeded, exceeded_at, exceeded_detail, transcoded_streams) FROM stdin;
35ccf468-e98b-b770-62e3-53529265ef9b	5000000000	9	20000	4	\N	\N	\N	2
\.
COPY public.users (id, email, password_hash, display_name, role, created_at, disabled_at, handle, company_subject, totp, totp_period, company_issuer, company_verified) FROM stdin;
c0edad15-8d37-5d72-b90c-21e57c3e7a37	admin@keystone.local	$argon2id$v=19$m=19456,t=2,p=1$1HhPYLRXU/3gkoyys1VipA$myox+CxLWn8Gz4NVAUpst3lFGMV4NzBmBPWphHWrcg8	admin	admin	2026-12-29 15:39:07.270283+00	\N	admin	\N	\N	0	\N	\N
47dce503-53be-16c5-39ce-98259808f32a	careful@example.org	$argon2id$v=19$m=19456,t=2,p=1$RUToCWVtzoV9MrfuRlx9dw$Fr+I9xKvMxB3m+FC3Nqisr6CNLPsqkkyugJypTKeMA4	Zoë careful	user	2026-12-29 15:39:11.565948+00	\N	zoe-careful	\N	\\x96b3125dbb5492be936c77a24a4334325bb766bd719fae2bda399de16922c2e4ea42c13059d9eca132dffec43f677c1f	59951958	\N	\N
35ccf468-e98b-b770-62e3-53529265ef9b	owner@example.org	$argon2id$v=19$m=19456,t=2,p=1$/VwgqwpXzcXzXtoXuEueYA$LbjNza2/3PJxzyMFCM124Ibb0YbBL2LudK7xIk7B0Uo	Zoë owner	admin	2026-12-29 15:39:11.448355+00	\N	renamed	\N	\N	0	\N	\N
6fac8822-0214-b391-f487-128993fd7c96	invited@example.org	$argon2id$v=19$m=19456,t=2,p=1$l+zlmPKVyrWXxp1ETnbbfQ$W3DbhqGF71yyvzUXzUHVFq4xV/LCpZnaCWrxJpnmFZ0	invited	user	2026-12-29 15:39:13.601176+00	\N	invited	\N	\N	0	\N	\N
\.
COPY public.view_totals (stream_id, started_hour, ended_hour, views, bytes, watched) FROM stdin;
qfod2m7enpz9	2026-12-29 15:00:00+00	2026-12-29 15:00:00+00	1	11776	00:00:01.871
\.
COPY public.views (id, stream_id, protocol, edge, ip, started_at, ended_at, reason, bytes, first_picture_ms, round_trip_ms, jitter_ms, loss_percent, stalled_ms, rendition, viewer_id) FROM stdin;
360e143a-bd9a-dbea-fc30-f192d016ddce	qfod2m7enpz9	rtmp	edge-szobco8b	127.0.0.1	2026-12-29 15:39:15.506+00	2026-12-29 15:39:17.377+00	client_left	11776	\N	\N	\N	\N	\N	\N	\N
\.
COPY public.webhooks (id, url, events, enabled, secret, previous_secret, previous_until, created_at, paused_until, owner_id) FROM stdin;
59e5ab67-6fc6-441a-9170-075b1c20f215	http://127.0.0.1:44451/	{stream.live,stream.ended,stream.encoder_changed,session.started,session.ended,recording.ready}	t	\\x12af0383db3a9bacae4fd24c4b1fa499fa15f6914f2604773e8bf0fc0a7c5b43a48fb8d135b350ad760e4b0e37bcf93e7936ffd860abda3750aeb4e8	\N	\N	2026-12-29 15:39:14.182272+00	1970-01-01 00:00:00+00	\N
\.
SELECT pg_catalog.setval('public.audit_log_id_seq', 33, true);
SELECT pg_catalog.setval('public.events_seq_seq', 14, true);
SELECT pg_catalog.setval('public.owed_kicks_id_seq', 1, true);
ALTER TABLE ONLY public.api_keys
    ADD CONSTRAINT api_keys_hash_key UNIQUE (hash);
ALTER TABLE ONLY public.api_keys
    ADD CONSTRAINT api_keys_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.audit_log
    ADD CONSTRAINT audit_log_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.broadcasts
    ADD CONSTRAINT broadcasts_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.claims
    ADD CONSTRAINT claims_pkey PRIMARY KEY (stream_id);
ALTER TABLE ONLY public.deliveries
    ADD CONSTRAINT deliveries_pkey PRIMARY KEY (webhook_id, event);
ALTER TABLE ONLY public.events
    ADD CONSTRAINT events_pkey PRIMARY KEY (seq);
ALTER TABLE ONLY public.former_handles
    ADD CONSTRAINT former_handles_pkey PRIMARY KEY (handle);
ALTER TABLE ONLY public.former_handles
    ADD CONSTRAINT former_handles_user_id_key UNIQUE (user_id);
ALTER TABLE ONLY public.merged_views
    ADD CONSTRAINT merged_views_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.node_failures
    ADD CONSTRAINT node_failures_pkey PRIMARY KEY (stream_id, node, service);
ALTER TABLE ONLY public.node_loads
    ADD CONSTRAINT node_loads_pkey PRIMARY KEY (node);
ALTER TABLE ONLY public.nodes
    ADD CONSTRAINT nodes_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.outputs
    ADD CONSTRAINT outputs_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.owed_kicks
    ADD CONSTRAINT owed_kicks_node_service_client_id_key UNIQUE (node, service, client_id);
ALTER TABLE ONLY public.owed_kicks
    ADD CONSTRAINT owed_kicks_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.password_resets
    ADD CONSTRAINT password_resets_hash_key UNIQUE (hash);
ALTER TABLE ONLY public.password_resets
    ADD CONSTRAINT password_resets_pkey PRIMARY KEY (user_id);
ALTER TABLE ONLY public.pictures
    ADD CONSTRAINT pictures_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.pictures
    ADD CONSTRAINT pictures_stream_id_key UNIQUE (stream_id);
ALTER TABLE ONLY public.pictures
    ADD CONSTRAINT pictures_user_id_key UNIQUE (user_id);
ALTER TABLE ONLY public.reconnects
    ADD CONSTRAINT reconnects_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.recording_batches
    ADD CONSTRAINT recording_batches_pkey PRIMARY KEY (recording_id, batch);
ALTER TABLE ONLY public.recording_checks
    ADD CONSTRAINT recording_checks_pkey PRIMARY KEY (recording_id, session_id);
ALTER TABLE ONLY public.recording_edges
    ADD CONSTRAINT recording_edges_pkey PRIMARY KEY (edge);
ALTER TABLE ONLY public.recording_holes
    ADD CONSTRAINT recording_holes_pkey PRIMARY KEY (recording_id, video, from_ms);
ALTER TABLE ONLY public.recording_publishes
    ADD CONSTRAINT recording_publishes_pkey PRIMARY KEY (recording_id);
ALTER TABLE ONLY public.recording_store
    ADD CONSTRAINT recording_store_pkey PRIMARY KEY (singleton);
ALTER TABLE ONLY public.recordings
    ADD CONSTRAINT recordings_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.refinery_schema_history
    ADD CONSTRAINT refinery_schema_history_pkey PRIMARY KEY (version);
ALTER TABLE ONLY public.refresh_families
    ADD CONSTRAINT refresh_families_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.refresh_tokens
    ADD CONSTRAINT refresh_tokens_pkey PRIMARY KEY (hash);
ALTER TABLE ONLY public.samples
    ADD CONSTRAINT samples_pkey PRIMARY KEY (stream_id, at);
ALTER TABLE ONLY public.secrets
    ADD CONSTRAINT secrets_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.sources
    ADD CONSTRAINT sources_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.sources
    ADD CONSTRAINT sources_stream_id_key UNIQUE (stream_id);
ALTER TABLE ONLY public.srt_passphrases
    ADD CONSTRAINT srt_passphrases_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.srt_passphrases
    ADD CONSTRAINT srt_passphrases_stream_id_key UNIQUE (stream_id);
ALTER TABLE ONLY public.standbys
    ADD CONSTRAINT standbys_pkey PRIMARY KEY (stream_id);
ALTER TABLE ONLY public.standbys
    ADD CONSTRAINT standbys_session_id_key UNIQUE (session_id);
ALTER TABLE ONLY public.stream_health
    ADD CONSTRAINT stream_health_pkey PRIMARY KEY (stream_id);
ALTER TABLE ONLY public.stream_keys
    ADD CONSTRAINT stream_keys_pkey PRIMARY KEY (hash);
ALTER TABLE ONLY public.streams
    ADD CONSTRAINT streams_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.tokens
    ADD CONSTRAINT tokens_code_hash_key UNIQUE (code_hash);
ALTER TABLE ONLY public.tokens
    ADD CONSTRAINT tokens_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.user_quotas
    ADD CONSTRAINT user_quotas_pkey PRIMARY KEY (user_id);
ALTER TABLE ONLY public.users
    ADD CONSTRAINT users_handle_key UNIQUE (handle);
ALTER TABLE ONLY public.users
    ADD CONSTRAINT users_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.view_totals
    ADD CONSTRAINT view_totals_pkey PRIMARY KEY (stream_id, started_hour, ended_hour);
ALTER TABLE ONLY public.views
    ADD CONSTRAINT views_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.webhooks
    ADD CONSTRAINT webhooks_pkey PRIMARY KEY (id);
CREATE INDEX api_keys_of ON public.api_keys USING btree (user_id, created_at DESC);
CREATE INDEX audit_log_actor ON public.audit_log USING btree (actor, id DESC);
CREATE INDEX audit_log_at ON public.audit_log USING btree (at);
CREATE INDEX audit_log_target ON public.audit_log USING btree (target, id DESC);
CREATE INDEX audit_log_terms ON public.audit_log USING gin (public.audit_terms_of(action, target, actor, ip, detail));
CREATE INDEX audit_terms_term ON public.audit_terms USING btree (term);
CREATE INDEX broadcasts_at ON public.broadcasts USING btree (started_at DESC, id DESC);
CREATE INDEX broadcasts_interrupted ON public.broadcasts USING btree (stream_id) WHERE interrupted;
CREATE INDEX broadcasts_of ON public.broadcasts USING btree (stream_id, started_at DESC, id DESC);
CREATE INDEX broadcasts_session ON public.broadcasts USING btree (session_id);
CREATE INDEX broadcasts_waiting ON public.broadcasts USING btree (stream_id, reconnect_until) WHERE (reconnect_until IS NOT NULL);
CREATE INDEX claims_client ON public.claims USING btree (node, service, client_id) WHERE (state = 'live'::text);
CREATE INDEX claims_node ON public.claims USING btree (node) WHERE (state <> 'free'::text);
CREATE INDEX claims_reserved ON public.claims USING btree (reserved_until) WHERE (state = 'reserved'::text);
CREATE INDEX claims_session ON public.claims USING btree (session_id) WHERE (session_id IS NOT NULL);
CREATE INDEX deliveries_event ON public.deliveries USING btree (event);
CREATE INDEX deliveries_open ON public.deliveries USING btree (webhook_id, state, event) WHERE (state <> 'delivered'::text);
CREATE INDEX events_at ON public.events USING btree (at);
CREATE UNIQUE INDEX events_started ON public.events USING btree (subject) WHERE (type = 'session.started'::text);
CREATE INDEX merged_views_view ON public.merged_views USING btree (view_id);
CREATE INDEX outputs_of ON public.outputs USING btree (stream_id, created_at);
CREATE INDEX owed_kicks_due ON public.owed_kicks USING btree (next_at);
CREATE INDEX reconnects_broadcast ON public.reconnects USING btree (broadcast_id);
CREATE INDEX reconnects_of ON public.reconnects USING btree (stream_id, resumed_at);
CREATE INDEX recordings_active ON public.recordings USING btree (started_at) WHERE ((finished_at IS NULL) AND (deleted_at IS NULL));
CREATE INDEX recordings_deleted ON public.recordings USING btree (deleted_at) WHERE (deleted_at IS NOT NULL);
CREATE INDEX recordings_leased ON public.recordings USING btree (edge) WHERE (edge IS NOT NULL);
CREATE INDEX recordings_of ON public.recordings USING btree (stream_id, started_at DESC, id DESC);
CREATE UNIQUE INDEX recordings_running ON public.recordings USING btree (stream_id) WHERE (stopped_at IS NULL);
CREATE INDEX recordings_unfinished ON public.recordings USING btree (started_at) WHERE ((finished_at IS NULL) OR (deleted_at IS NOT NULL));
CREATE INDEX refresh_families_of ON public.refresh_families USING btree (user_id) WHERE (revoked_at IS NULL);
CREATE INDEX refresh_tokens_expiry ON public.refresh_tokens USING btree (expires_at);
CREATE INDEX refresh_tokens_family ON public.refresh_tokens USING btree (family_id);
CREATE INDEX samples_at ON public.samples USING btree (at);
CREATE UNIQUE INDEX secrets_current ON public.secrets USING btree (kind) WHERE (honoured_until IS NULL);
CREATE INDEX sources_edge ON public.sources USING btree (edge);
CREATE UNIQUE INDEX stream_keys_id ON public.stream_keys USING btree (id);
CREATE UNIQUE INDEX stream_keys_main ON public.stream_keys USING btree (stream_id) WHERE ((expires_at IS NULL) AND (name IS NULL));
CREATE INDEX stream_keys_of ON public.stream_keys USING btree (stream_id);
CREATE INDEX streams_newest ON public.streams USING btree (created_at DESC, id DESC) WHERE (deleted_at IS NULL);
CREATE INDEX streams_of ON public.streams USING btree (owner_id, created_at DESC, id DESC) WHERE (deleted_at IS NULL);
CREATE INDEX streams_to_erase ON public.streams USING btree (deleted_at) WHERE ((deleted_at IS NOT NULL) AND (erased_at IS NULL));
CREATE INDEX tokens_expiry ON public.tokens USING btree (expires_at);
CREATE INDEX tokens_of ON public.tokens USING btree (stream_id, created_at DESC, id DESC);
CREATE UNIQUE INDEX users_email ON public.users USING btree (lower(email));
CREATE INDEX users_newest ON public.users USING btree (created_at DESC, id DESC);
CREATE UNIQUE INDEX users_sso ON public.users USING btree (company_subject, COALESCE(company_issuer, ''::text));
CREATE INDEX views_addresses ON public.views USING btree (stream_id, hashinet(ip), started_at, ended_at);
CREATE INDEX views_ended ON public.views USING btree (ended_at);
CREATE INDEX views_of ON public.views USING btree (stream_id, started_at DESC, id DESC);
CREATE INDEX views_poor ON public.views USING btree (stream_id, started_at DESC, id DESC) WHERE ((first_picture_ms > 3000) OR (round_trip_ms > 400) OR (loss_percent > (5)::double precision) OR (stalled_ms > 3000));
CREATE INDEX views_sample ON public.views USING btree (stream_id, uuid_hash(id), started_at, ended_at);
CREATE INDEX webhooks_owner ON public.webhooks USING btree (owner_id);
CREATE TRIGGER audit_terms_add AFTER INSERT ON public.audit_log REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION public.audit_terms_add();
CREATE TRIGGER audit_terms_remove AFTER DELETE ON public.audit_log REFERENCING OLD TABLE AS removed FOR EACH STATEMENT EXECUTE FUNCTION public.audit_terms_remove();
CREATE TRIGGER broadcasts_begun AFTER INSERT ON public.broadcasts FOR EACH ROW EXECUTE FUNCTION public.broadcasts_event();
CREATE TRIGGER broadcasts_ended AFTER UPDATE OF ended_at, interrupted ON public.broadcasts FOR EACH ROW WHEN ((((old.ended_at IS NULL) OR old.interrupted) AND (new.ended_at IS NOT NULL) AND (NOT new.interrupted))) EXECUTE FUNCTION public.broadcasts_event();
CREATE TRIGGER broadcasts_open_window BEFORE UPDATE OF ended_at ON public.broadcasts FOR EACH ROW WHEN (((old.ended_at IS NULL) AND (new.reconnect_until > new.ended_at))) EXECUTE FUNCTION public.broadcasts_open_window();
CREATE TRIGGER broadcasts_public BEFORE INSERT ON public.broadcasts FOR EACH ROW EXECUTE FUNCTION public.broadcasts_public();
CREATE TRIGGER broadcasts_recorded AFTER INSERT ON public.broadcasts FOR EACH ROW EXECUTE FUNCTION public.broadcasts_recorded();
CREATE TRIGGER broadcasts_supersede BEFORE INSERT ON public.broadcasts FOR EACH ROW EXECUTE FUNCTION public.broadcasts_supersede();
CREATE TRIGGER claims_counted_changed AFTER UPDATE ON public.claims REFERENCING OLD TABLE AS stale NEW TABLE AS fresh FOR EACH STATEMENT EXECUTE FUNCTION public.claims_counted_changed();
CREATE TRIGGER claims_counted_new AFTER INSERT ON public.claims REFERENCING NEW TABLE AS fresh FOR EACH STATEMENT EXECUTE FUNCTION public.claims_counted_new();
CREATE TRIGGER claims_recording_publish AFTER UPDATE ON public.claims FOR EACH ROW WHEN (((old.state = 'live'::text) AND ((new.state <> 'live'::text) OR (new.epoch <> old.epoch)))) EXECUTE FUNCTION public.claims_recording_publish();
CREATE TRIGGER claims_resume BEFORE UPDATE ON public.claims FOR EACH ROW WHEN (((old.state <> 'live'::text) AND (new.state = 'live'::text) AND (new.edge IS NOT NULL))) EXECUTE FUNCTION public.claims_resume();
CREATE TRIGGER deliveries_owner BEFORE INSERT ON public.deliveries FOR EACH ROW EXECUTE FUNCTION public.deliveries_owner();
CREATE TRIGGER events_owner BEFORE INSERT ON public.events FOR EACH ROW EXECUTE FUNCTION public.events_owner();
CREATE TRIGGER events_queued AFTER INSERT ON public.events FOR EACH ROW EXECUTE FUNCTION public.events_queued();
CREATE TRIGGER events_stream_data BEFORE INSERT ON public.events FOR EACH ROW EXECUTE FUNCTION public.events_stream_data();
CREATE TRIGGER recordings_private BEFORE INSERT ON public.recordings FOR EACH ROW EXECUTE FUNCTION public.recordings_private();
CREATE TRIGGER recordings_ready AFTER UPDATE OF finished_at ON public.recordings FOR EACH ROW WHEN (((old.finished_at IS NULL) AND (new.finished_at IS NOT NULL))) EXECUTE FUNCTION public.recordings_event();
CREATE TRIGGER stream_health_changed AFTER UPDATE ON public.stream_health FOR EACH ROW WHEN (((old.session_id <> new.session_id) OR ((old.health -> 'status'::text) <> (new.health -> 'status'::text)) OR (jsonb_path_query_array(old.health, '$."warnings"[*]."code"'::jsonpath) <> jsonb_path_query_array(new.health, '$."warnings"[*]."code"'::jsonpath)))) EXECUTE FUNCTION public.stream_health_event();
CREATE TRIGGER stream_health_first AFTER INSERT ON public.stream_health FOR EACH ROW EXECUTE FUNCTION public.stream_health_event();
CREATE TRIGGER streams_picture_deleted AFTER UPDATE OF deleted_at ON public.streams FOR EACH ROW WHEN ((new.deleted_at IS NOT NULL)) EXECUTE FUNCTION public.streams_picture_deleted();
CREATE TRIGGER streams_private_media BEFORE UPDATE OF visibility ON public.streams FOR EACH ROW WHEN (((old.visibility = 'private'::text) AND (new.visibility <> 'private'::text))) EXECUTE FUNCTION public.streams_private_media();
CREATE TRIGGER streams_recordings_deleted AFTER UPDATE OF deleted_at ON public.streams FOR EACH ROW WHEN ((new.deleted_at IS NOT NULL)) EXECUTE FUNCTION public.streams_recordings_deleted();
CREATE TRIGGER streams_recordings_private AFTER UPDATE OF visibility ON public.streams FOR EACH ROW WHEN (((new.visibility = 'private'::text) AND (old.visibility <> 'private'::text))) EXECUTE FUNCTION public.streams_recordings_private();
CREATE TRIGGER users_handle BEFORE INSERT OR UPDATE ON public.users FOR EACH ROW WHEN ((new.handle IS NULL)) EXECUTE FUNCTION public.users_handle();
CREATE TRIGGER view_totals_delete AFTER DELETE ON public.views REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION public.view_totals_apply('-1');
CREATE TRIGGER view_totals_insert AFTER INSERT ON public.views REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION public.view_totals_apply('1');
CREATE TRIGGER view_totals_update_new AFTER UPDATE ON public.views REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION public.view_totals_apply('1');
CREATE TRIGGER view_totals_update_old AFTER UPDATE ON public.views REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION public.view_totals_apply('-1');
CREATE TRIGGER views_ended AFTER INSERT ON public.views FOR EACH ROW EXECUTE FUNCTION public.views_event();
ALTER TABLE ONLY public.api_keys
    ADD CONSTRAINT api_keys_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.broadcasts
    ADD CONSTRAINT broadcasts_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.claims
    ADD CONSTRAINT claims_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.deliveries
    ADD CONSTRAINT deliveries_event_fkey FOREIGN KEY (event) REFERENCES public.events(seq) ON DELETE CASCADE;
ALTER TABLE ONLY public.deliveries
    ADD CONSTRAINT deliveries_webhook_id_fkey FOREIGN KEY (webhook_id) REFERENCES public.webhooks(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.former_handles
    ADD CONSTRAINT former_handles_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.merged_views
    ADD CONSTRAINT merged_views_view_id_fkey FOREIGN KEY (view_id) REFERENCES public.views(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.node_failures
    ADD CONSTRAINT node_failures_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.outputs
    ADD CONSTRAINT outputs_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.password_resets
    ADD CONSTRAINT password_resets_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.pictures
    ADD CONSTRAINT pictures_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.pictures
    ADD CONSTRAINT pictures_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.reconnects
    ADD CONSTRAINT reconnects_broadcast_id_fkey FOREIGN KEY (broadcast_id) REFERENCES public.broadcasts(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_batches
    ADD CONSTRAINT recording_batches_recording_id_fkey FOREIGN KEY (recording_id) REFERENCES public.recordings(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_checks
    ADD CONSTRAINT recording_checks_recording_id_fkey FOREIGN KEY (recording_id) REFERENCES public.recordings(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_holes
    ADD CONSTRAINT recording_holes_recording_id_fkey FOREIGN KEY (recording_id) REFERENCES public.recordings(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_publishes
    ADD CONSTRAINT recording_publishes_recording_id_fkey FOREIGN KEY (recording_id) REFERENCES public.recordings(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recordings
    ADD CONSTRAINT recordings_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.refresh_families
    ADD CONSTRAINT refresh_families_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.refresh_tokens
    ADD CONSTRAINT refresh_tokens_family_id_fkey FOREIGN KEY (family_id) REFERENCES public.refresh_families(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.samples
    ADD CONSTRAINT samples_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.sources
    ADD CONSTRAINT sources_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.srt_passphrases
    ADD CONSTRAINT srt_passphrases_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.standbys
    ADD CONSTRAINT standbys_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.stream_health
    ADD CONSTRAINT stream_health_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.stream_keys
    ADD CONSTRAINT stream_keys_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.tokens
    ADD CONSTRAINT tokens_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.user_quotas
    ADD CONSTRAINT user_quotas_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.view_totals
    ADD CONSTRAINT view_totals_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.views
    ADD CONSTRAINT views_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.webhooks
    ADD CONSTRAINT webhooks_owner_id_fkey FOREIGN KEY (owner_id) REFERENCES public.users(id) ON DELETE CASCADE;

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
CREATE FUNCTION public.events_queued() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO deliveries (webhook_id, event) SELECT id, NEW.seq FROM webhooks WHERE enabled AND NEW.type = ANY (events);
    RETURN NULL;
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
CREATE FUNCTION public.recordings_event() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO events (type, subject, data) VALUES (
        CASE WHEN NEW.duration_ms = 0 THEN 'recording.failed' ELSE 'recording.ready' END, 'stream/' || NEW.stream_id,
        jsonb_strip_nulls(jsonb_build_object(
            'recording', id_text(NEW.id), 'stream', NEW.stream_id, 'title', NEW.title, 'started_at', time_text(NEW.started_at),
            'duration_ms', NEW.duration_ms, 'bytes', NEW.bytes, 'gaps', NEW.gaps, 'problem', NEW.problem)));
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
    UPDATE recordings SET private = true WHERE stream_id = NEW.id AND stopped_at IS NULL;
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
        'session', id_text(NEW.id), 'stream', NEW.stream_id, 'protocol', NEW.protocol,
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
    data jsonb NOT NULL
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
    CONSTRAINT nodes_bandwidth_kbps_max_check CHECK ((bandwidth_kbps_max > 0)),
    CONSTRAINT nodes_check CHECK (((api IS NOT NULL) OR ((http IS NULL) AND (rtmp IS NULL) AND (srt IS NULL) AND (rtc IS NULL)))),
    CONSTRAINT nodes_check1 CHECK (((drain_deadline IS NULL) OR (cordoned_at IS NOT NULL))),
    CONSTRAINT nodes_check2 CHECK (((secret_previous_hash IS NULL) = (secret_previous_until IS NULL))),
    CONSTRAINT nodes_clients_max_check CHECK ((clients_max > 0)),
    CONSTRAINT nodes_id_check CHECK ((id ~ '^[A-Za-z0-9_-]{1,64}$'::text)),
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
CREATE TABLE public.recording_edges (
    edge text NOT NULL,
    problem text,
    segments_waiting bigint NOT NULL,
    free_bytes bigint NOT NULL,
    reported_at timestamp with time zone DEFAULT now() NOT NULL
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
    rendition text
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
    CONSTRAINT webhooks_check CHECK (((previous_secret IS NULL) = (previous_until IS NULL))),
    CONSTRAINT webhooks_url_check CHECK ((length(url) <= 2000))
);
COPY public.api_keys (id, user_id, hash, name, scopes, created_at, last_used_at) FROM stdin;
87a84cfe-d2f4-417c-9d5d-9eeb1d7b9de0	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	f82408c6554e917b8347fbf9adadeced34ba3e0c9789e06d09b9c19d3bb03f2e	Script	{streams:read}	2026-12-26 18:53:02.013512+00	\N
\.
COPY public.audit_log (id, at, actor, action, target, ip, detail) FROM stdin;
1	2026-12-26 18:52:57.013708+00	\N	user.make_admin	user/1423bfdb242fdca917e81d8029868c1b	\N	{}
2	2026-12-26 18:52:57.262002+00	\N	node.enrol	node/node-0	\N	{"by": "NODES_BOOTSTRAP"}
3	2026-12-26 18:53:00.205064+00	1423bfdb-242f-dca9-17e8-1d8029868c1b	user.login	user/1423bfdb242fdca917e81d8029868c1b	127.0.0.1	{}
4	2026-12-26 18:53:00.414081+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	user.register	user/9d2be1efd81c61c053ffdb7f4ca23a9e	127.0.0.1	{}
5	2026-12-26 18:53:00.572396+00	a2c2baed-5844-29d0-4e0d-0ddcd6fb6c00	user.register	user/a2c2baed584429d04e0d0ddcd6fb6c00	127.0.0.1	{}
6	2026-12-26 18:53:00.959644+00	\N	user.make_admin	user/9d2be1efd81c61c053ffdb7f4ca23a9e	\N	{}
7	2026-12-26 18:53:01.175056+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	user.login	user/9d2be1efd81c61c053ffdb7f4ca23a9e	127.0.0.1	{}
8	2026-12-26 18:53:01.228436+00	a2c2baed-5844-29d0-4e0d-0ddcd6fb6c00	user.login	user/a2c2baed584429d04e0d0ddcd6fb6c00	127.0.0.1	{}
9	2026-12-26 18:53:01.357191+00	a2c2baed-5844-29d0-4e0d-0ddcd6fb6c00	user.enable_totp	user/a2c2baed584429d04e0d0ddcd6fb6c00	127.0.0.1	{}
10	2026-12-26 18:53:01.380335+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	user.change_handle	user/9d2be1efd81c61c053ffdb7f4ca23a9e	127.0.0.1	{"handle": "renamed"}
11	2026-12-26 18:53:01.751327+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	user.change_profile	user/9d2be1efd81c61c053ffdb7f4ca23a9e	127.0.0.1	{"picture": true}
12	2026-12-26 18:53:01.967958+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	user.login	user/9d2be1efd81c61c053ffdb7f4ca23a9e	127.0.0.1	{}
13	2026-12-26 18:53:02.013512+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	user.create_api_key	user/9d2be1efd81c61c053ffdb7f4ca23a9e	127.0.0.1	{"key": "87a84cfe-d2f4-417c-9d5d-9eeb1d7b9de0", "name": "Script", "scopes": ["streams:read"]}
14	2026-12-26 18:53:02.156918+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	user.create	user/74657234abf112c5a44b2969934e8ff7	127.0.0.1	{"role": "user"}
15	2026-12-26 18:53:02.271462+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	user.login	user/9d2be1efd81c61c053ffdb7f4ca23a9e	127.0.0.1	{}
16	2026-12-26 18:53:02.295913+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	stream.create	stream/vbqqveqrvr4z	127.0.0.1	{"title": "Évening show", "visibility": "private"}
17	2026-12-26 18:53:02.332986+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	stream.create	stream/n352g74igivh	127.0.0.1	{"title": "RTMP copy", "visibility": "public"}
18	2026-12-26 18:53:02.360341+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	stream.create	stream/h826e931qkpi	127.0.0.1	{"title": "SRT copy", "visibility": "public"}
19	2026-12-26 18:53:02.391178+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	stream.set_srt_passphrase	stream/h826e931qkpi	127.0.0.1	{}
20	2026-12-26 18:53:02.429536+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	stream.create_output	stream/vbqqveqrvr4z	127.0.0.1	{"host": "127.0.0.1", "name": "SRT"}
21	2026-12-26 18:53:02.457517+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	stream.create_output	stream/vbqqveqrvr4z	127.0.0.1	{"host": "127.0.0.1", "name": "RTMP"}
22	2026-12-26 18:53:02.477933+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	stream.create_key	stream/vbqqveqrvr4z	127.0.0.1	{"key": "990012d1-9ebe-4089-a79c-a37f6c3518f1", "name": "Studio"}
23	2026-12-26 18:53:02.503946+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	user.set_quota	user/9d2be1efd81c61c053ffdb7f4ca23a9e	127.0.0.1	{"restreams": 4, "ingest_kbps": 20000, "live_streams": 9, "stored_bytes": 5000000000, "transcoded_streams": 2}
24	2026-12-26 18:53:02.524048+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	stream.set_srt_passphrase	stream/vbqqveqrvr4z	127.0.0.1	{}
25	2026-12-26 18:53:02.548444+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	webhook.create	webhook/04171e07-1527-48c2-89df-cc75e2a58e77	127.0.0.1	{"host": "127.0.0.1", "events": ["stream.live", "stream.ended", "stream.encoder_changed", "session.started", "session.ended", "recording.ready"], "enabled": true}
26	2026-12-26 18:53:02.57863+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	link.create	stream/vbqqveqrvr4z	127.0.0.1	{"token": "426df65b7555c94a0bab83202a5b8c01", "action": "play", "single_use": false, "ttl_seconds": 86400}
27	2026-12-26 18:53:20.459229+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	recording.publish	stream/vbqqveqrvr4z	127.0.0.1	{"title": "Trailer", "recording": "0fc34df2f84049c99ae38decb77d8a89"}
28	2026-12-26 18:54:06.783717+00	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	stream.create	stream/7ixsdccv6afc	127.0.0.1	{"title": "Stalled", "visibility": "public"}
\.
COPY public.audit_terms (term) FROM stdin;
user.make_admin
user/1423bfdb242fdca917e81d8029868c1b
node.enrol
node/node-0
127.0.0.1
user.login
user.register
user/9d2be1efd81c61c053ffdb7f4ca23a9e
user/a2c2baed584429d04e0d0ddcd6fb6c00
user.enable_totp
user.change_handle
user.change_profile
user.create_api_key
user.create
user/74657234abf112c5a44b2969934e8ff7
stream.create
stream/vbqqveqrvr4z
stream/n352g74igivh
stream/h826e931qkpi
stream.set_srt_passphrase
stream.create_output
stream.create_key
user.set_quota
webhook.create
webhook/04171e07-1527-48c2-89df-cc75e2a58e77
link.create
recording.publish
stream/7ixsdccv6afc
\.
COPY public.broadcasts (id, stream_id, node, epoch, protocol, session_id, started_at, ended_at, reason, peak_viewers, stream_key, public, interrupted, reconnect_until, ended_epoch, backup) FROM stdin;
01a2b3b3-024b-7e9a-8c6c-6bcdecb6f002	vbqqveqrvr4z	node-0	2	rtmp	6debc055-193b-6d0e-ac98-f19c63609a1b	2026-12-26 18:53:02.923616+00	2026-12-26 18:53:20.743338+00	client_left	0	72c4c3feba85289f9390ed8fd554e141452200cf60f9ff8e790326a28a060cb1	f	f	2026-12-26 18:53:40.743338+00	2	t
01a2b3b3-1eb1-7559-8a4f-ea36b06a0319	h826e931qkpi	node-0	1	srt	bd5475a0-5bf4-9b36-29dd-8e642426af58	2026-12-26 18:53:10.19806+00	2026-12-26 18:53:31.042266+00	connection_lost	0	e7f3db4dc7781ee91f8a286d712769ee265abf151c21d15411661bafcdfe7e0a	t	f	2026-12-26 18:53:51.042266+00	1	f
01a2b3b3-1e90-7066-96f8-55f7d9f33088	n352g74igivh	node-0	2	rtmp	adb99abb-e916-fd75-2277-3ce94a856a60	2026-12-26 18:53:10.167701+00	2026-12-26 18:53:42.102616+00	connection_lost	0	db233f7fc6e7edeb8fdf14ac48c434f3620683a7b3ae1fefcae41c9d3564abc6	t	f	2026-12-26 18:54:02.102616+00	2	f
01a2b3b4-01e6-706d-b0d4-662fb0d4a2e6	7ixsdccv6afc	node-0	1	rtmp	9100a003-a75d-1a78-d30f-5ac809f3aaee	2026-12-26 18:54:08.366468+00	2026-12-26 18:54:14.495816+00	client_left	0	3a34157dd4ebf6c7b9df7b8f0e7f4945c9b0b8ff7934c06602d826430a960865	t	f	2026-12-26 18:54:34.495816+00	1	f
\.
COPY public.claims (stream_id, epoch, state, session_id, node, service, client_id, edge, protocol, client_ip, credential_kind, credential, broadcast_id, reserved_until, since, backup_session, silent_session, silent_since, ending_epoch) FROM stdin;
vbqqveqrvr4z	2	free	6debc055-193b-6d0e-ac98-f19c63609a1b	node-0	4sgg27p9	g7076mx9	edge-celi33ji	rtmp	127.0.0.1	stream_key	72c4c3feba85289f9390ed8fd554e141452200cf60f9ff8e790326a28a060cb1	\N	\N	2026-12-26 18:53:20.743338+00	6debc055-193b-6d0e-ac98-f19c63609a1b	\N	\N	2
h826e931qkpi	1	free	bd5475a0-5bf4-9b36-29dd-8e642426af58	node-0	4sgg27p9	14f8mk59	edge-celi33ji	srt	127.0.0.1	stream_key	e7f3db4dc7781ee91f8a286d712769ee265abf151c21d15411661bafcdfe7e0a	\N	\N	2026-12-26 18:53:31.042266+00	\N	bd5475a0-5bf4-9b36-29dd-8e642426af58	2026-12-26 18:53:20.979014+00	1
n352g74igivh	2	free	adb99abb-e916-fd75-2277-3ce94a856a60	node-0	4sgg27p9	17801jf5	edge-celi33ji	rtmp	127.0.0.1	stream_key	db233f7fc6e7edeb8fdf14ac48c434f3620683a7b3ae1fefcae41c9d3564abc6	\N	\N	2026-12-26 18:53:42.102616+00	\N	adb99abb-e916-fd75-2277-3ce94a856a60	2026-12-26 18:53:32.175317+00	2
7ixsdccv6afc	1	free	9100a003-a75d-1a78-d30f-5ac809f3aaee	node-0	4sgg27p9	694yx404	edge-celi33ji	rtmp	127.0.0.1	stream_key	3a34157dd4ebf6c7b9df7b8f0e7f4945c9b0b8ff7934c06602d826430a960865	\N	\N	2026-12-26 18:54:14.495816+00	\N	\N	\N	1
\.
COPY public.deliveries (webhook_id, event, state, tries, since, next_at, tried_at, status, error) FROM stdin;
04171e07-1527-48c2-89df-cc75e2a58e77	2	delivered	1	2026-12-26 18:53:02.923616+00	2026-12-26 18:53:05.332219+00	2026-12-26 18:53:03.332219+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	3	delivered	1	2026-12-26 18:53:05.948616+00	2026-12-26 18:53:08.328403+00	2026-12-26 18:53:06.328403+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	4	delivered	1	2026-12-26 18:53:07.325463+00	2026-12-26 18:53:10.346264+00	2026-12-26 18:53:08.346264+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	5	delivered	1	2026-12-26 18:53:07.334371+00	2026-12-26 18:53:10.371879+00	2026-12-26 18:53:08.371879+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	6	delivered	1	2026-12-26 18:53:10.167701+00	2026-12-26 18:53:12.336094+00	2026-12-26 18:53:10.336094+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	7	delivered	1	2026-12-26 18:53:10.19806+00	2026-12-26 18:53:12.337803+00	2026-12-26 18:53:10.337803+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	8	delivered	1	2026-12-26 18:53:12.087321+00	2026-12-26 18:53:14.347523+00	2026-12-26 18:53:12.347523+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	9	delivered	1	2026-12-26 18:53:20.084547+00	2026-12-26 18:53:22.35132+00	2026-12-26 18:53:20.35132+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	10	delivered	1	2026-12-26 18:53:20.743338+00	2026-12-26 18:53:23.354924+00	2026-12-26 18:53:21.354924+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	11	delivered	1	2026-12-26 18:53:51.480018+00	2026-12-26 18:53:54.5233+00	2026-12-26 18:53:52.5233+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	12	delivered	1	2026-12-26 18:54:02.511296+00	2026-12-26 18:54:05.531336+00	2026-12-26 18:54:03.531336+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	13	delivered	1	2026-12-26 18:54:08.366468+00	2026-12-26 18:54:10.615335+00	2026-12-26 18:54:08.615335+00	204	\N
04171e07-1527-48c2-89df-cc75e2a58e77	14	delivered	1	2026-12-26 18:54:14.495816+00	2026-12-26 18:54:16.611317+00	2026-12-26 18:54:14.611317+00	204	\N
\.
COPY public.events (seq, id, at, type, subject, data) FROM stdin;
1	a51ea987-abdf-4511-8b90-9ef450f34244	2026-12-26 18:53:01.327507+00	node.up	node/node-0	{"node": "node-0"}
2	74cd2a66-ba1a-4938-91f0-967d62f0d1da	2026-12-26 18:53:02.923616+00	stream.live	stream/vbqqveqrvr4z	{"owner": "9d2be1efd81c61c053ffdb7f4ca23a9e", "title": "Évening show", "stream": "vbqqveqrvr4z", "protocol": "rtmp", "broadcast": "01a2b3b3024b7e9a8c6c6bcdecb6f002", "started_at": "2026-12-26T18:53:02.923616Z"}
3	8e9af449-ea19-4999-92da-fab7cab3eb6f	2026-12-26 18:53:05.948616+00	stream.encoder_changed	stream/vbqqveqrvr4z	{"owner": "9d2be1efd81c61c053ffdb7f4ca23a9e", "title": "Évening show", "reason": "client_left", "stream": "vbqqveqrvr4z", "protocol": "rtmp", "broadcast": "01a2b3b3024b7e9a8c6c6bcdecb6f002", "active_encoder": "backup"}
4	654c0a55-6a5a-4b28-a5c2-60478297fc37	2026-12-26 18:53:07.325463+00	session.started	session/6aea24d7599033fc7b8e41e8929f0c86	{"stream": "vbqqveqrvr4z", "session": "6aea24d7599033fc7b8e41e8929f0c86", "protocol": "rtmp", "started_at": "2026-12-26T18:53:03.363000Z"}
5	15967e9d-e4b5-4a3b-8beb-c4a111cf490c	2026-12-26 18:53:07.334371+00	session.ended	session/6aea24d7599033fc7b8e41e8929f0c86	{"bytes": 12480, "reason": "client_left", "stream": "vbqqveqrvr4z", "session": "6aea24d7599033fc7b8e41e8929f0c86", "ended_at": "2026-12-26T18:53:05.825000Z", "protocol": "rtmp", "started_at": "2026-12-26T18:53:03.363000Z"}
6	d8bb7abd-773c-4cc2-af0f-fe30818948be	2026-12-26 18:53:10.167701+00	stream.live	stream/n352g74igivh	{"owner": "9d2be1efd81c61c053ffdb7f4ca23a9e", "title": "RTMP copy", "stream": "n352g74igivh", "protocol": "rtmp", "broadcast": "01a2b3b31e90706696f855f7d9f33088", "started_at": "2026-12-26T18:53:10.167701Z"}
7	c73d2c66-7533-42a6-ae6a-7a87ad1c4161	2026-12-26 18:53:10.19806+00	stream.live	stream/h826e931qkpi	{"owner": "9d2be1efd81c61c053ffdb7f4ca23a9e", "title": "SRT copy", "stream": "h826e931qkpi", "protocol": "srt", "broadcast": "01a2b3b31eb175598a4fea36b06a0319", "started_at": "2026-12-26T18:53:10.198060Z"}
8	b7e39801-a97c-4ea3-a41f-766037299c5d	2026-12-26 18:53:12.087321+00	recording.ready	stream/vbqqveqrvr4z	{"gaps": 0, "bytes": 35859, "title": "Évening show", "stream": "vbqqveqrvr4z", "recording": "13d3d6bb9123483fa43fac5ef4be2d2a", "started_at": "2026-12-26T18:53:02.923616Z", "duration_ms": 6128}
9	5218aca0-b8e0-4818-b34e-e8eb722512fe	2026-12-26 18:53:20.084547+00	recording.ready	stream/vbqqveqrvr4z	{"gaps": 0, "bytes": 41182, "title": "Évening show", "stream": "vbqqveqrvr4z", "recording": "0fc34df2f84049c99ae38decb77d8a89", "started_at": "2026-12-26T18:53:12.361303Z", "duration_ms": 6928}
10	4cd756b4-346f-48de-988a-8b4ab63042df	2026-12-26 18:53:20.743338+00	stream.ended	stream/vbqqveqrvr4z	{"owner": "9d2be1efd81c61c053ffdb7f4ca23a9e", "title": "Évening show", "reason": "client_left", "stream": "vbqqveqrvr4z", "ended_at": "2026-12-26T18:53:20.743338Z", "protocol": "rtmp", "broadcast": "01a2b3b3024b7e9a8c6c6bcdecb6f002", "started_at": "2026-12-26T18:53:02.923616Z", "peak_viewers": 0}
11	dafd7047-4d3e-4846-8846-e49c19d41fb1	2026-12-26 18:53:51.480018+00	stream.ended	stream/h826e931qkpi	{"owner": "9d2be1efd81c61c053ffdb7f4ca23a9e", "title": "SRT copy", "reason": "connection_lost", "stream": "h826e931qkpi", "ended_at": "2026-12-26T18:53:31.042266Z", "protocol": "srt", "broadcast": "01a2b3b31eb175598a4fea36b06a0319", "started_at": "2026-12-26T18:53:10.198060Z", "peak_viewers": 0}
12	d4a81c7d-867b-46f1-972c-71119f662acc	2026-12-26 18:54:02.511296+00	stream.ended	stream/n352g74igivh	{"owner": "9d2be1efd81c61c053ffdb7f4ca23a9e", "title": "RTMP copy", "reason": "connection_lost", "stream": "n352g74igivh", "ended_at": "2026-12-26T18:53:42.102616Z", "protocol": "rtmp", "broadcast": "01a2b3b31e90706696f855f7d9f33088", "started_at": "2026-12-26T18:53:10.167701Z", "peak_viewers": 0}
13	95b4321b-544a-4ca6-abc0-9f68bdc9492b	2026-12-26 18:54:08.366468+00	stream.live	stream/7ixsdccv6afc	{"owner": "9d2be1efd81c61c053ffdb7f4ca23a9e", "title": "Stalled", "stream": "7ixsdccv6afc", "protocol": "rtmp", "broadcast": "01a2b3b401e6706db0d4662fb0d4a2e6", "started_at": "2026-12-26T18:54:08.366468Z"}
14	6a16ab65-27d5-4a99-bc4c-9bb2df418aed	2026-12-26 18:54:14.495816+00	stream.ended	stream/7ixsdccv6afc	{"owner": "9d2be1efd81c61c053ffdb7f4ca23a9e", "title": "Stalled", "reason": "client_left", "stream": "7ixsdccv6afc", "ended_at": "2026-12-26T18:54:14.495816Z", "protocol": "rtmp", "broadcast": "01a2b3b401e6706db0d4662fb0d4a2e6", "started_at": "2026-12-26T18:54:08.366468Z", "peak_viewers": 0}
\.
COPY public.former_handles (handle, user_id, until) FROM stdin;
admin2	1423bfdb-242f-dca9-17e8-1d8029868c1b	2027-03-26 18:52:57.013708+00
zoe-owner	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	2027-03-26 18:53:01.380335+00
\.
COPY public.merged_views (id, view_id, bytes) FROM stdin;
12640799-467b-432d-8ec4-68776acb4f07	6aea24d7-5990-33fc-7b8e-41e8929f0c86	0
\.
COPY public.node_failures (stream_id, node, service, at) FROM stdin;
n352g74igivh	gone	a1b2c3d4	2026-12-26 18:54:22.315457+00
\.
COPY public.node_loads (node, streams) FROM stdin;
node-0	0
\.
COPY public.nodes (id, api, http, rtmp, srt, rtc, public, weight, zone, streams_max, clients_max, bandwidth_kbps_max, secret_hash, secret_previous_hash, secret_previous_until, cordoned_at, drain_deadline, created_at, srt_encrypted, last_event) FROM stdin;
node-0	\N	\N	\N	\N	\N	{}	1	\N	\N	\N	\N	811acfec23b879cdfcb9bf7600743031cab19905adc073107a8d2c6eff81899d	\N	\N	\N	\N	2026-12-26 18:52:57.262002+00	f	node.up
\.
COPY public.outputs (id, stream_id, name, url, stream_key, enabled, created_at, state, error, kbps, edge, lease_until) FROM stdin;
0be61c3a-25f4-4cb9-b49d-1e51a857df2c	vbqqveqrvr4z	SRT	srt://127.0.0.1:10100	\\x407a60c804bab8b03f25aea41a58336cf9f74de17f9d0a0aaa33b5759f1e2c3c317b5e1cc35498ea1e1547c1d1aaff42a9b783ce0ec0b7ec273f0a513b15ddb0e0df180de12d4432c34d93783a40d924853710e900d0c0d05cf4d18ec885b053cf410beff69d7039cff3897285e36e10	t	2026-12-26 18:53:02.429536+00	connecting	\N	0	edge-celi33ji	2026-12-26 18:53:46.085954+00
6c5b110e-a94a-4f52-90b3-c4b846c66ef6	vbqqveqrvr4z	RTMP	rtmp://127.0.0.1:1955/live	\\x5e9a1535200824d97ea6ab4db660c544b950bceb40a5419f436eefd3e4ea7f4a2e57701fc6a69b341751f0e6409399c420b8ff7fbb84f90dd338aa86c254ae102c8700c0c0fc985f2e1341b014daa5	t	2026-12-26 18:53:02.457517+00	failed	the server stopped the stream (NetStream.Unpublish.Success)	0	edge-celi33ji	2026-12-26 18:53:46.085954+00
\.
COPY public.owed_kicks (id, node, service, client_id, reason, created_at, next_at, tries) FROM stdin;
1	gone	a1b2c3d4	e5f6g7h8	kicked	2026-12-26 18:54:22.308428+00	2026-12-26 19:54:22.308428+00	0
\.
COPY public.password_resets (user_id, hash, expires_at) FROM stdin;
74657234-abf1-12c5-a44b-2969934e8ff7	c5a8c31e04fad92e21a59ab4e5fd00950a7c34830f298ac90f2d2e4a90912c03	2027-01-02 18:53:02.179499+00
\.
COPY public.pictures (id, user_id, stream_id, type, bytes) FROM stdin;
701b426b-e1c5-4e21-837e-2b23b469714d	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	\N	image/png	\\x89504e470d0a1a0a0000000d49484452000000800000008008020000004c5cf69c00000009704859730000000100000001004f25c4d60000015a49444154789cedce410900301004b1f5eff9a032f298420464b77d901fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc43dce4c43b23e45fee30000000049454e44ae426082
\.
COPY public.reconnects (id, broadcast_id, stream_id, lost_session, lost_key, lost_at, resumed_at) FROM stdin;
01a2b3b3-0e1c-737c-aa6e-c9224c45106e	01a2b3b3-024b-7e9a-8c6c-6bcdecb6f002	vbqqveqrvr4z	a1400b92-3ded-bad2-74ad-1a1a005acbde	72c4c3feba85289f9390ed8fd554e141452200cf60f9ff8e790326a28a060cb1	2026-12-26 18:53:05.814232+00	2026-12-26 18:53:05.948616+00
01a2b3b3-73b4-7a46-b631-cd086de77eab	01a2b3b3-1e90-7066-96f8-55f7d9f33088	n352g74igivh	a69ba507-1cc4-610b-fe30-931c328f3a82	db233f7fc6e7edeb8fdf14ac48c434f3620683a7b3ae1fefcae41c9d3564abc6	2026-12-26 18:53:30.908325+00	2026-12-26 18:53:31.957066+00
\.
COPY public.recording_batches (recording_id, batch, bytes, backlog, captured_epoch, closed, reported_at) FROM stdin;
13d3d6bb-9123-483f-a43f-ac5ef4be2d2a	1146690164	40491	0	1	t	2026-12-26 18:53:12.075568+00
0fc34df2-f840-49c9-9ae3-8decb77d8a89	4076594529	46970	0	1	t	2026-12-26 18:53:20.080011+00
da7191a9-1124-4afd-ae22-9e1ea684f72a	2517512776	38925	5	1	f	2026-12-26 18:54:42.230699+00
\.
COPY public.recording_edges (edge, problem, segments_waiting, free_bytes, reported_at) FROM stdin;
edge-celi33ji	store_unavailable	5	42361974784	2026-12-26 18:54:42.295356+00
\.
COPY public.recording_publishes (recording_id, node, service, epoch, session_id, protocol, since, ended_at) FROM stdin;
13d3d6bb-9123-483f-a43f-ac5ef4be2d2a	node-0	4sgg27p9	1	a1400b92-3ded-bad2-74ad-1a1a005acbde	rtmp	2026-12-26 18:53:02.923616+00	2026-12-26 18:53:05.814232+00
da7191a9-1124-4afd-ae22-9e1ea684f72a	node-0	4sgg27p9	1	9100a003-a75d-1a78-d30f-5ac809f3aaee	rtmp	2026-12-26 18:54:08.366468+00	2026-12-26 18:54:14.495816+00
\.
COPY public.recording_store (singleton, marker, reported_at) FROM stdin;
t	281a954990d9ba7700a61a085d91fd7545930ad748a1c052316454299225513d	2026-12-26 18:54:42.275331+00
\.
COPY public.recordings (id, stream_id, title, started_at, stopped_at, finished_at, deleted_at, duration_ms, bytes, gaps, edge, turn, lease_until, private, problem, revision) FROM stdin;
13d3d6bb-9123-483f-a43f-ac5ef4be2d2a	vbqqveqrvr4z	Évening show	2026-12-26 18:53:02.923616+00	2026-12-26 18:53:08.447315+00	2026-12-26 18:53:12.087321+00	\N	6128	35859	0	\N	1	\N	t	\N	0
0fc34df2-f840-49c9-9ae3-8decb77d8a89	vbqqveqrvr4z	Trailer	2026-12-26 18:53:12.361303+00	2026-12-26 18:53:12.377269+00	2026-12-26 18:53:20.084547+00	\N	6928	41182	0	\N	1	\N	f	\N	0
da7191a9-1124-4afd-ae22-9e1ea684f72a	7ixsdccv6afc	Stalled	2026-12-26 18:54:08.366468+00	2026-12-26 18:54:34.677576+00	\N	\N	0	38925	0	edge-celi33ji	1	2026-12-26 18:54:48.319313+00	f	\N	0
\.
COPY public.refinery_schema_history (version, name, applied_on, checksum) FROM stdin;
1	accounts_streams	2026-12-26T18:52:55.821232595Z	2245594985273934169
2	claims_broadcasts	2026-12-26T18:52:56.000123729Z	8983147452312315236
3	nodes	2026-12-26T18:52:56.0795062Z	739699378840309628
5	claims_load	2026-12-26T18:52:56.095431013Z	2933141333758946798
6	node_srt_encrypted	2026-12-26T18:52:56.111409987Z	11198828847859356961
7	account_changes	2026-12-26T18:52:56.11537237Z	5417243086710418870
8	own_accounts	2026-12-26T18:52:56.131403862Z	8585503449825505919
9	stream_keys	2026-12-26T18:52:56.13537917Z	3264049807261311521
10	share_links	2026-12-26T18:52:56.18354402Z	18141250067170393075
11	streamers	2026-12-26T18:52:56.191459068Z	8238402708656959430
12	broadcasts_at	2026-12-26T18:52:56.21144572Z	10953202911419361117
13	reserved_handles	2026-12-26T18:52:56.219389591Z	13020296561873343356
14	webhooks	2026-12-26T18:52:56.223476398Z	1791410910152035902
15	pictures	2026-12-26T18:52:56.263504916Z	12908265838455728515
16	api_keys	2026-12-26T18:52:56.295444079Z	6031937702724739805
17	recordings	2026-12-26T18:52:56.319517818Z	6748254089625833063
18	company_login	2026-12-26T18:52:56.351459867Z	17875833928299638704
19	outputs	2026-12-26T18:52:56.359423225Z	9393737396579852123
20	totp	2026-12-26T18:52:56.375476228Z	16453737369234906827
21	views	2026-12-26T18:52:56.379412171Z	10928460341488897102
22	session_events	2026-12-26T18:52:56.411458466Z	10085585355468221761
23	session_started	2026-12-26T18:52:56.415405099Z	4271794636776222344
24	broadcast_reasons	2026-12-26T18:52:56.423441715Z	10527509154087137723
25	stream_health	2026-12-26T18:52:56.427392285Z	8632812365705241132
27	recordings_durable	2026-12-26T18:52:56.452020394Z	16731157390838283809
28	sso_issuer	2026-12-26T18:52:56.495473245Z	805955403306699478
29	quotas	2026-12-26T18:52:56.511552899Z	12965321717977481032
30	webhook_pause	2026-12-26T18:52:56.52343598Z	16714722492648095736
31	retention_statistics	2026-12-26T18:52:56.527398032Z	3900271994289052723
32	reconnects	2026-12-26T18:52:56.58753986Z	13994468352511600791
33	srt	2026-12-26T18:52:56.635473857Z	18275358585349077048
34	transcoding	2026-12-26T18:52:56.659452187Z	685413006963647994
\.
COPY public.refresh_families (id, user_id, created_at, revoked_at, revoked_reason, browser, system, ip, used_at) FROM stdin;
c6210724-d45e-9018-63d2-f0ca3bcbebc9	1423bfdb-242f-dca9-17e8-1d8029868c1b	2026-12-26 18:53:00.205064+00	\N	\N	\N	\N	127.0.0.1	2026-12-26 18:53:00.205064+00
a1ef1671-7339-3926-2702-eda77286590f	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	2026-12-26 18:53:01.175056+00	\N	\N	\N	\N	127.0.0.1	2026-12-26 18:53:01.175056+00
fa319d78-b2e3-50f9-3b0b-d6df6763ef9d	a2c2baed-5844-29d0-4e0d-0ddcd6fb6c00	2026-12-26 18:53:01.228436+00	\N	\N	\N	\N	127.0.0.1	2026-12-26 18:53:01.228436+00
f7c9d3e7-d756-952f-9cdb-6e68dfa8f1b9	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	2026-12-26 18:53:01.967958+00	\N	\N	\N	\N	127.0.0.1	2026-12-26 18:53:01.967958+00
32727768-783f-ad1e-1d78-51fd0eeb584a	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	2026-12-26 18:53:02.271462+00	\N	\N	\N	\N	127.0.0.1	2026-12-26 18:53:02.271462+00
\.
COPY public.refresh_tokens (hash, family_id, created_at, expires_at, used_at, used_client, successor_salt) FROM stdin;
54c19bb43597733f8b1f8ad5cf57aa79d16683d4225bc0474cd35ba165cbe781	c6210724-d45e-9018-63d2-f0ca3bcbebc9	2026-12-26 18:53:00.205064+00	2027-01-25 18:53:00.215365+00	\N	\N	\N
2a9d92187c436d03b9a86899133fa5e0d4ff06a79dfa4b014405d622c2a9a776	a1ef1671-7339-3926-2702-eda77286590f	2026-12-26 18:53:01.175056+00	2027-01-25 18:53:01.176202+00	\N	\N	\N
a68655345158e0009ae2f57a6db4a76d866a87630ebe39171bd0cf9adb16e825	fa319d78-b2e3-50f9-3b0b-d6df6763ef9d	2026-12-26 18:53:01.228436+00	2027-01-25 18:53:01.231832+00	\N	\N	\N
96ad565ae796a2fe5ad2380e9f665dc87d6788c3a27b0f5649c82a6872b5574a	f7c9d3e7-d756-952f-9cdb-6e68dfa8f1b9	2026-12-26 18:53:01.967958+00	2027-01-25 18:53:01.969528+00	\N	\N	\N
03517a8f2ac79844af490cf8a4684bf47f9c85a02053e416bb3b24f2554d02a0	32727768-783f-ad1e-1d78-51fd0eeb584a	2026-12-26 18:53:02.271462+00	2027-01-25 18:53:02.272589+00	\N	\N	\N
\.
COPY public.samples (stream_id, at, viewers, kbps_in, kbps_out) FROM stdin;
vbqqveqrvr4z	2026-12-26 18:53:07.325+00	0	0	0
h826e931qkpi	2026-12-26 18:53:17.322+00	0	0	0
n352g74igivh	2026-12-26 18:53:17.322+00	0	0	0
vbqqveqrvr4z	2026-12-26 18:53:17.322+00	0	0	0
h826e931qkpi	2026-12-26 18:53:27.324+00	0	0	0
n352g74igivh	2026-12-26 18:53:27.324+00	0	0	0
n352g74igivh	2026-12-26 18:53:37.325+00	0	0	0
\.
COPY public.secrets (id, kind, public_key, sealed, created_at, active_from, honoured_until) FROM stdin;
4646467a-edc4-7629-be16-1678c1e38140	cluster	\N	\\xfa051474b6547bd56fdd108f7e13be3e5c323648f6264d51750860358ada7976946295133f4dd0d26c12fb3c6312f5d56bc99911fe584e3760087ef9	2026-12-26 18:52:56.702+00	2026-12-26 18:52:56.702+00	\N
1a5da0b9-8d30-bd09-bda2-b823502501a3	stream_key	\N	\\x37653fb5132922d975598e5637a0f58267f7a63d507b3b8b1f11960b0165eedcb0361e6a62f991c605cf0d8ce94f2b1d73326e3cd4dfb2f8f2b136d6	2026-12-26 18:52:56.702+00	2026-12-26 18:52:56.702+00	\N
6a4386fd-2740-7460-b72c-ca3b9a29fabb	token_key	\\xeefa447e4874ad480b95bcd9880b9cd47bb7acfd1b0d92f8abf34f20f846a463	\\x73c8315c9d305f6dcacea002bee97542c46d9c7a8696ad9ff7aad8dff530b7371acf2d7593169ab11c2de77e8c20885d2b0dbb38c5e9e6654bdd6c540dc70d8562e058cc8df411c5e137d044	2026-12-26 18:52:56.702+00	2026-12-26 18:52:56.702+00	\N
\.
COPY public.srt_passphrases (id, stream_id, passphrase) FROM stdin;
24cb996f-6152-4942-9749-ea4b83cf1a5b	h826e931qkpi	\\x71048b03d63a0ea545d40b7c53589979639ca67701d80464dcd085bb1f2ab55f747d9685dfd9ce00f73253ea9a8809be211fc188cd52c3199348cf5b
1c63257e-8ebe-4488-b959-c790f360be93	vbqqveqrvr4z	\\x9b11713030acb0153a0a5af00a652c2d0e96f36eaacb0d116afd7445ecba5d1b636340319d948651a4df1fe8bdb87c7baf7e28e12aa6840ebc8883fc
\.
COPY public.standbys (stream_id, session_id, protocol, credential_kind, credential, backup, since, silent_since, lease_until) FROM stdin;
vbqqveqrvr4z	f392232c-e5f0-47d4-8510-c6a7cb8ad105	rtmp	stream_key	72c4c3feba85289f9390ed8fd554e141452200cf60f9ff8e790326a28a060cb1	t	2026-12-26 18:54:22.329572+00	\N	2026-12-26 18:54:22.329572+00
\.
COPY public.stream_health (stream_id, session_id, health, media, transcoding_since) FROM stdin;
n352g74igivh	adb99abb-e916-fd75-2277-3ce94a856a60	{"audio": {"kbps": 9, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 18, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0}, "stalls": 0, "status": "warning", "warnings": [{"code": "stalls", "remedy": "Lower the bitrate, use a wired connection, and check the encoder's CPU load.", "message": "Media stopped arriving from the encoder in the last minute, so playback froze.", "severity": "warning"}]}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
h826e931qkpi	bd5475a0-5bf4-9b36-29dd-8e642426af58	{"srt": {"rtt_ms": 1.9, "encrypted": true, "latency_ms": 120, "packets_lost": 0, "packets_dropped": 0, "packets_received": 106, "packets_retransmitted": 0}, "audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 26, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "warning", "warnings": [{"code": "stalls", "remedy": "Lower the bitrate, use a wired connection, and check the encoder's CPU load.", "message": "Media stopped arriving from the encoder in the last minute, so playback froze.", "severity": "warning"}]}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
vbqqveqrvr4z	6debc055-193b-6d0e-ac98-f19c63609a1b	{"audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 25, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
7ixsdccv6afc	9100a003-a75d-1a78-d30f-5ac809f3aaee	{"audio": {"kbps": 7, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 23, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
\.
COPY public.stream_keys (hash, stream_id, created_at, expires_at, id, name) FROM stdin;
72c4c3feba85289f9390ed8fd554e141452200cf60f9ff8e790326a28a060cb1	vbqqveqrvr4z	2026-12-26 18:53:02.295913+00	\N	2d024662-dd24-46ea-b8e0-525fc570d5dd	\N
db233f7fc6e7edeb8fdf14ac48c434f3620683a7b3ae1fefcae41c9d3564abc6	n352g74igivh	2026-12-26 18:53:02.332986+00	\N	7d81514e-ec95-41db-8b8a-7254e7936f15	\N
e7f3db4dc7781ee91f8a286d712769ee265abf151c21d15411661bafcdfe7e0a	h826e931qkpi	2026-12-26 18:53:02.360341+00	\N	6b7bb4c0-e59c-428c-b753-81c44465daff	\N
0853443196a4ec801e9437f069eb727aa54d750ab3e9d6f63764d9e4477d985b	vbqqveqrvr4z	2026-12-26 18:53:02.477933+00	\N	990012d1-9ebe-4089-a79c-a37f6c3518f1	Studio
3a34157dd4ebf6c7b9df7b8f0e7f4945c9b0b8ff7934c06602d826430a960865	7ixsdccv6afc	2026-12-26 18:54:06.783717+00	\N	edb02539-a9a8-42bb-a3f3-f5828e0a64e2	\N
\.
COPY public.streams (id, owner_id, title, visibility, created_at, updated_at, deleted_at, starts_at, record, private_media_at, erased_at, ladder) FROM stdin;
n352g74igivh	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	RTMP copy	public	2026-12-26 18:53:02.332986+00	2026-12-26 18:53:02.332986+00	\N	\N	f	\N	\N	\N
h826e931qkpi	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	SRT copy	public	2026-12-26 18:53:02.360341+00	2026-12-26 18:53:02.360341+00	\N	\N	f	\N	\N	\N
vbqqveqrvr4z	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	Évening show	private	2026-12-26 18:53:02.295913+00	2026-12-26 18:53:02.477933+00	\N	\N	t	\N	\N	{240p}
7ixsdccv6afc	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	Stalled	public	2026-12-26 18:54:06.783717+00	2026-12-26 18:54:06.783717+00	\N	\N	t	\N	\N	\N
\.
COPY public.tokens (id, stream_id, made_by, action, single_use, ip, created_at, expires_at, revoked_at, code_hash, name) FROM stdin;
426df65b-7555-c94a-0bab-83202a5b8c01	vbqqveqrvr4z	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	play	f	\N	2026-12-26 18:53:02+00	2026-12-27 18:53:02+00	\N	bb78649eced8dbfad703f791ef035fd1cb41a0e077f85c73427163f92a920114	Guests
3343f82f-9e40-d2eb-7f74-35e3a2e1a5f8	vbqqveqrvr4z	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	play	f	\N	2026-12-26 18:54:03+00	2026-12-26 18:55:03+00	\N	\N	\N
d2b8cb6b-9cba-5446-0dea-fa026bc33a79	vbqqveqrvr4z	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	play	f	\N	2026-12-26 18:54:04+00	2026-12-26 18:55:04+00	\N	\N	\N
992928e9-dadc-bbfe-09d3-2ec92a3368f9	vbqqveqrvr4z	9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	play	f	\N	2026-12-26 18:54:05+00	2026-12-26 18:55:05+00	\N	\N	\N
\.
COPY public.user_quotas (user_id, stored_bytes, live_streams, ingest_kbps, restreams, exceeded, exceeded_at, exceeded_detail, transcoded_streams) FROM stdin;
9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	5000000000	9	20000	4	\N	\N	\N	2
\.
COPY public.users (id, email, password_hash, display_name, role, created_at, disabled_at, handle, company_subject, totp, totp_period, company_issuer) FROM stdin;
1423bfdb-242f-dca9-17e8-1d8029868c1b	admin@keystone.local	$argon2id$v=19$m=19456,t=2,p=1$FPDNnkCaNTrvHF5cE4cHuA$61m5OCKrLA+q0MHNVoflq9f0oqBlat79H2DuO/jHptE	admin	admin	2026-12-26 18:52:57.013708+00	\N	admin	\N	\N	0	\N
a2c2baed-5844-29d0-4e0d-0ddcd6fb6c00	careful@example.org	$argon2id$v=19$m=19456,t=2,p=1$Z7SoAW6LSNBcBo/77BAEHw$kTbsTGs/Qodgk7yBrUEwxLbhFn5CJ+FmXuod5EwDtGc	Zoë careful	user	2026-12-26 18:53:00.572396+00	\N	zoe-careful	\N	\\xdcd9f63c6a3a72613e4b3a5e5810ab887c364845b4d66ac2be5045d98f83a9894c654f1759ff4100002f0e8e32c5ed00	59943706	\N
9d2be1ef-d81c-61c0-53ff-db7f4ca23a9e	owner@example.org	$argon2id$v=19$m=19456,t=2,p=1$ha2hTe3W86XVSkgu+oAbtg$FrGjOWURdu3OwIZLNkZsDfEdCbLgpAbny40p12AbHj0	Zoë owner	admin	2026-12-26 18:53:00.414081+00	\N	renamed	\N	\N	0	\N
74657234-abf1-12c5-a44b-2969934e8ff7	invited@example.org	$argon2id$v=19$m=19456,t=2,p=1$PXntP0M+b+phrS8x+R4Hmw$G2lOR//w1P0Q5WC47WjYwuHwDulXIieW5UMBODT7Shs	invited	user	2026-12-26 18:53:02.156918+00	\N	invited	\N	\N	0	\N
\.
COPY public.view_totals (stream_id, started_hour, ended_hour, views, bytes, watched) FROM stdin;
vbqqveqrvr4z	2026-12-26 18:00:00+00	2026-12-26 18:00:00+00	1	12480	00:00:02.462
\.
COPY public.views (id, stream_id, protocol, edge, ip, started_at, ended_at, reason, bytes, first_picture_ms, round_trip_ms, jitter_ms, loss_percent, stalled_ms, rendition) FROM stdin;
6aea24d7-5990-33fc-7b8e-41e8929f0c86	vbqqveqrvr4z	rtmp	edge-celi33ji	127.0.0.1	2026-12-26 18:53:03.363+00	2026-12-26 18:53:05.825+00	client_left	12480	\N	\N	\N	\N	\N	\N
\.
COPY public.webhooks (id, url, events, enabled, secret, previous_secret, previous_until, created_at, paused_until) FROM stdin;
04171e07-1527-48c2-89df-cc75e2a58e77	http://127.0.0.1:40089/	{stream.live,stream.ended,stream.encoder_changed,session.started,session.ended,recording.ready}	t	\\x9f0a12bfccb26b17c79d4044f1dd2afa14408b55d3c10efbf655e293ae89a5c091799823bf84df60a01f4abb323cc58537830851ea1f37c932c60315	\N	\N	2026-12-26 18:53:02.548444+00	1970-01-01 00:00:00+00
\.
SELECT pg_catalog.setval('public.audit_log_id_seq', 28, true);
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
ALTER TABLE ONLY public.recording_edges
    ADD CONSTRAINT recording_edges_pkey PRIMARY KEY (edge);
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
CREATE TRIGGER events_queued AFTER INSERT ON public.events FOR EACH ROW EXECUTE FUNCTION public.events_queued();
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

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
CREATE FUNCTION public.id_text(id uuid) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT replace(id::text, '-', '') $$;
CREATE FUNCTION public.recordings_event() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO events (type, subject, data) VALUES ('recording.ready', 'stream/' || NEW.stream_id, jsonb_build_object(
        'recording', id_text(NEW.id), 'stream', NEW.stream_id, 'title', NEW.title, 'started_at', time_text(NEW.started_at),
        'duration_ms', NEW.duration_ms, 'bytes', NEW.bytes, 'gaps', NEW.gaps));
    RETURN NULL;
END $$;
CREATE FUNCTION public.streams_picture_deleted() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    DELETE FROM pictures WHERE stream_id = NEW.id;
    RETURN NULL;
END $$;
CREATE FUNCTION public.streams_recordings_deleted() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE recordings SET deleted_at = now(), stopped_at = coalesce(stopped_at, now()) WHERE stream_id = NEW.id AND deleted_at IS NULL;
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
CREATE FUNCTION public.views_event() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO events (type, subject, data)
    SELECT 'session.ended', 'session/' || id_text(NEW.id), jsonb_strip_nulls(jsonb_build_object(
        'session', id_text(NEW.id), 'stream', NEW.stream_id, 'protocol', NEW.protocol,
        'started_at', time_text(NEW.started_at), 'ended_at', time_text(NEW.ended_at),
        'reason', NEW.reason, 'bytes', NEW.bytes, 'first_picture_ms', NEW.first_picture_ms, 'round_trip_ms', NEW.round_trip_ms,
        'loss_percent', NEW.loss_percent, 'stalled_ms', NEW.stalled_ms))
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
    public boolean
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
    CONSTRAINT users_company_subject_check CHECK ((length(company_subject) <= 255)),
    CONSTRAINT users_display_name_check CHECK (((length(display_name) >= 1) AND (length(display_name) <= 80))),
    CONSTRAINT users_email_check CHECK (((length(email) >= 3) AND (length(email) <= 254))),
    CONSTRAINT users_handle_check CHECK ((handle ~ '^[a-z0-9][a-z0-9_-]{1,28}[a-z0-9]$'::text)),
    CONSTRAINT users_role_check CHECK ((role = ANY (ARRAY['user'::text, 'admin'::text])))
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
    stalled_ms bigint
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
    CONSTRAINT webhooks_check CHECK (((previous_secret IS NULL) = (previous_until IS NULL))),
    CONSTRAINT webhooks_url_check CHECK ((length(url) <= 2000))
);
COPY public.api_keys (id, user_id, hash, name, scopes, created_at, last_used_at) FROM stdin;
4d6c460a-df74-4a27-a427-d14fbb081f36	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	4d1d3e9b4e020a7451c1f2e48a45e6d38658895b0d3dc9411d952825c6edea12	Script	{streams:read}	2026-12-25 03:54:36.740483+00	\N
\.
COPY public.audit_log (id, at, actor, action, target, ip, detail) FROM stdin;
1	2026-12-25 03:54:25.886242+00	\N	user.make_admin	user/9e0994ba61108c0bb93f8a68d9480e83	\N	{}
2	2026-12-25 03:54:26.761203+00	\N	node.enrol	node/node-0	\N	{"by": "NODES_BOOTSTRAP"}
3	2026-12-25 03:54:32.778027+00	9e0994ba-6110-8c0b-b93f-8a68d9480e83	user.login	user/9e0994ba61108c0bb93f8a68d9480e83	127.0.0.1	{}
4	2026-12-25 03:54:33.150435+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	user.register	user/0e533a922f5bad93acf2336a91c2fe7f	127.0.0.1	{}
5	2026-12-25 03:54:33.385637+00	6682d473-b484-277c-0a3b-90632cb42b8f	user.register	user/6682d473b484277c0a3b90632cb42b8f	127.0.0.1	{}
6	2026-12-25 03:54:34.575775+00	\N	user.make_admin	user/0e533a922f5bad93acf2336a91c2fe7f	\N	{}
7	2026-12-25 03:54:34.907836+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	user.login	user/0e533a922f5bad93acf2336a91c2fe7f	127.0.0.1	{}
8	2026-12-25 03:54:35.217874+00	6682d473-b484-277c-0a3b-90632cb42b8f	user.login	user/6682d473b484277c0a3b90632cb42b8f	127.0.0.1	{}
9	2026-12-25 03:54:35.475842+00	6682d473-b484-277c-0a3b-90632cb42b8f	user.enable_totp	user/6682d473b484277c0a3b90632cb42b8f	127.0.0.1	{}
10	2026-12-25 03:54:35.527051+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	user.change_handle	user/0e533a922f5bad93acf2336a91c2fe7f	127.0.0.1	{"handle": "renamed"}
11	2026-12-25 03:54:36.101158+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	user.change_profile	user/0e533a922f5bad93acf2336a91c2fe7f	127.0.0.1	{"picture": true}
12	2026-12-25 03:54:36.558859+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	user.login	user/0e533a922f5bad93acf2336a91c2fe7f	127.0.0.1	{}
13	2026-12-25 03:54:36.740483+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	user.create_api_key	user/0e533a922f5bad93acf2336a91c2fe7f	127.0.0.1	{"key": "4d6c460a-df74-4a27-a427-d14fbb081f36", "name": "Script", "scopes": ["streams:read"]}
14	2026-12-25 03:54:37.015353+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	user.create	user/b3f35a61f51c671efdf77f4d2998afa4	127.0.0.1	{"role": "user"}
15	2026-12-25 03:54:37.248731+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	user.login	user/0e533a922f5bad93acf2336a91c2fe7f	127.0.0.1	{}
16	2026-12-25 03:54:37.317524+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	webhook.create	webhook/1cee2bca-58f0-48b6-bb73-9d1e9b9a8602	127.0.0.1	{"host": "127.0.0.1", "events": ["stream.live", "stream.ended", "session.started", "session.ended", "recording.ready"], "enabled": true}
17	2026-12-25 03:54:37.364467+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	stream.create	stream/cmxriofn9j2v	127.0.0.1	{"title": "Évening show", "visibility": "private"}
18	2026-12-25 03:54:37.451886+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	stream.create	stream/pkaavmo0z5z1	127.0.0.1	{"title": "Restream", "visibility": "public"}
19	2026-12-25 03:54:37.532827+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	stream.create_key	stream/cmxriofn9j2v	127.0.0.1	{"key": "e991d152-a898-48c2-bc6f-24a88c37bdf7", "name": "Studio"}
20	2026-12-25 03:54:37.613841+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	stream.create_output	stream/cmxriofn9j2v	127.0.0.1	{"url": "rtmp://127.0.0.1:1975/live", "name": "Copy"}
21	2026-12-25 03:54:37.66833+00	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	link.create	stream/cmxriofn9j2v	127.0.0.1	{"token": "399207cb52436094c999ad7b591eac4f", "action": "play", "single_use": false, "ttl_seconds": 86400}
\.
COPY public.broadcasts (id, stream_id, node, epoch, protocol, session_id, started_at, ended_at, reason, peak_viewers, stream_key, public) FROM stdin;
01a2ab56-2236-7037-b637-e68e44db1a39	cmxriofn9j2v	node-0	1	rtmp	8ccabe29-f86e-a30b-6d58-1668a8fe3feb	2026-12-25 03:54:38.525523+00	2026-12-25 03:54:51.935065+00	client_left	1	54dd9301add0479cb6dd241337c7a3d65cea38d10778d6ddcbfe114ad82e32c9	f
01a2ab56-3574-7678-ad1e-d033a211d7bb	pkaavmo0z5z1	node-0	1	rtmp	c70580a4-03b6-9858-2f5b-ea0b78e6f902	2026-12-25 03:54:43.445304+00	2026-12-25 03:54:53.34117+00	client_left	0	3c0d81e860ec328235dcfa96a35f5cce3f6d540fcb580abd567e3592dfc319ad	t
\.
COPY public.claims (stream_id, epoch, state, session_id, node, service, client_id, edge, protocol, client_ip, credential_kind, credential, broadcast_id, reserved_until, since) FROM stdin;
cmxriofn9j2v	1	free	8ccabe29-f86e-a30b-6d58-1668a8fe3feb	node-0	o4098773	8150y412	edge-palqo78h	rtmp	127.0.0.1	stream_key	54dd9301add0479cb6dd241337c7a3d65cea38d10778d6ddcbfe114ad82e32c9	\N	\N	2026-12-25 03:54:51.935065+00
pkaavmo0z5z1	1	free	c70580a4-03b6-9858-2f5b-ea0b78e6f902	node-0	o4098773	hx571135	edge-palqo78h	rtmp	127.0.0.1	stream_key	3c0d81e860ec328235dcfa96a35f5cce3f6d540fcb580abd567e3592dfc319ad	\N	\N	2026-12-25 03:54:53.34117+00
\.
COPY public.deliveries (webhook_id, event, state, tries, since, next_at, tried_at, status, error) FROM stdin;
1cee2bca-58f0-48b6-bb73-9d1e9b9a8602	2	delivered	1	2026-12-25 03:54:38.525523+00	2026-12-25 03:54:41.360945+00	2026-12-25 03:54:39.360945+00	204	\N
1cee2bca-58f0-48b6-bb73-9d1e9b9a8602	3	delivered	1	2026-12-25 03:54:43.445304+00	2026-12-25 03:54:46.374155+00	2026-12-25 03:54:44.374155+00	204	\N
1cee2bca-58f0-48b6-bb73-9d1e9b9a8602	4	delivered	1	2026-12-25 03:54:46.866704+00	2026-12-25 03:54:49.359296+00	2026-12-25 03:54:47.359296+00	204	\N
1cee2bca-58f0-48b6-bb73-9d1e9b9a8602	6	delivered	1	2026-12-25 03:54:51.935065+00	2026-12-25 03:54:54.355553+00	2026-12-25 03:54:52.355553+00	204	\N
1cee2bca-58f0-48b6-bb73-9d1e9b9a8602	5	delivered	1	2026-12-25 03:54:51.874824+00	2026-12-25 03:54:54.357042+00	2026-12-25 03:54:52.357042+00	204	\N
1cee2bca-58f0-48b6-bb73-9d1e9b9a8602	7	delivered	1	2026-12-25 03:54:53.34117+00	2026-12-25 03:54:56.352601+00	2026-12-25 03:54:54.352601+00	204	\N
1cee2bca-58f0-48b6-bb73-9d1e9b9a8602	8	delivered	1	2026-12-25 03:54:55.09913+00	2026-12-25 03:54:57.355163+00	2026-12-25 03:54:55.355163+00	204	\N
\.
COPY public.events (seq, id, at, type, subject, data) FROM stdin;
1	85704391-2b4b-472f-9733-6ef422c069e8	2026-12-25 03:54:33.336876+00	node.up	node/node-0	{"node": "node-0"}
2	7437aca0-e188-4f6f-9c58-210dfabe3cff	2026-12-25 03:54:38.525523+00	stream.live	stream/cmxriofn9j2v	{"owner": "0e533a922f5bad93acf2336a91c2fe7f", "title": "Évening show", "stream": "cmxriofn9j2v", "protocol": "rtmp", "broadcast": "01a2ab5622367037b637e68e44db1a39", "started_at": "2026-12-25T03:54:38.525523Z"}
3	1ff4f9e1-ca87-4e10-bc46-68380116ece6	2026-12-25 03:54:43.445304+00	stream.live	stream/pkaavmo0z5z1	{"owner": "0e533a922f5bad93acf2336a91c2fe7f", "title": "Restream", "stream": "pkaavmo0z5z1", "protocol": "rtmp", "broadcast": "01a2ab5635747678ad1ed033a211d7bb", "started_at": "2026-12-25T03:54:43.445304Z"}
4	5f308914-27e6-4f45-a907-225b94af8b29	2026-12-25 03:54:46.866704+00	session.started	session/e24b2978953d54fb41cb650e553012fe	{"stream": "cmxriofn9j2v", "session": "e24b2978953d54fb41cb650e553012fe", "protocol": "rtmp", "started_at": "2026-12-25T03:54:44.614000Z"}
5	05621770-1c5f-4e26-a279-4edd30b9d9a4	2026-12-25 03:54:51.874824+00	session.ended	session/e24b2978953d54fb41cb650e553012fe	{"bytes": 35707, "reason": "client_left", "stream": "cmxriofn9j2v", "session": "e24b2978953d54fb41cb650e553012fe", "ended_at": "2026-12-25T03:54:51.794000Z", "protocol": "rtmp", "started_at": "2026-12-25T03:54:44.614000Z"}
6	c35d0636-ae5c-4d99-87d5-575686e4f66e	2026-12-25 03:54:51.935065+00	stream.ended	stream/cmxriofn9j2v	{"owner": "0e533a922f5bad93acf2336a91c2fe7f", "title": "Évening show", "reason": "client_left", "stream": "cmxriofn9j2v", "ended_at": "2026-12-25T03:54:51.935065Z", "protocol": "rtmp", "broadcast": "01a2ab5622367037b637e68e44db1a39", "started_at": "2026-12-25T03:54:38.525523Z", "peak_viewers": 1}
7	5d8dfad6-7a6b-4321-91fd-d3d2ced872a7	2026-12-25 03:54:53.34117+00	stream.ended	stream/pkaavmo0z5z1	{"owner": "0e533a922f5bad93acf2336a91c2fe7f", "title": "Restream", "reason": "client_left", "stream": "pkaavmo0z5z1", "ended_at": "2026-12-25T03:54:53.341170Z", "protocol": "rtmp", "broadcast": "01a2ab5635747678ad1ed033a211d7bb", "started_at": "2026-12-25T03:54:43.445304Z", "peak_viewers": 0}
8	fd1bf1dd-e81e-453d-8fb3-37a50aa98dd4	2026-12-25 03:54:55.09913+00	recording.ready	stream/cmxriofn9j2v	{"gaps": 0, "bytes": 75200, "title": "Évening show", "stream": "cmxriofn9j2v", "recording": "3809187cce6948a99f58e9837406e6af", "started_at": "2026-12-25T03:54:38.525523Z", "duration_ms": 13328}
\.
COPY public.former_handles (handle, user_id, until) FROM stdin;
zoe-owner	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	2027-03-25 03:54:35.527051+00
\.
COPY public.node_loads (node, streams) FROM stdin;
node-0	0
\.
COPY public.nodes (id, api, http, rtmp, srt, rtc, public, weight, zone, streams_max, clients_max, bandwidth_kbps_max, secret_hash, secret_previous_hash, secret_previous_until, cordoned_at, drain_deadline, created_at, srt_encrypted, last_event) FROM stdin;
node-0	\N	\N	\N	\N	\N	{}	1	\N	\N	\N	\N	b3e32ed2d70b5dd68b9c08dd0b220918ec0490b43cd4640a26970f3dc9589b1f	\N	\N	\N	\N	2026-12-25 03:54:26.761203+00	f	node.up
\.
COPY public.outputs (id, stream_id, name, url, stream_key, enabled, created_at, state, error, kbps, edge, lease_until) FROM stdin;
41fbadef-e86e-4c3e-bb75-0d44fc2037c8	cmxriofn9j2v	Copy	rtmp://127.0.0.1:1975/live	\\x325f3ae226b7cb6e01065c6bc1b050043b8265a1207b6727997fef518713c4850a0a1bc1f2b85bbc73a396c514a1cc6be2da424ff7acb8ebf6ab6304bc3de689096d5c5dd134de092b8b31ce5af0e7	t	2026-12-25 03:54:37.613841+00	live	\N	40	edge-palqo78h	2026-12-25 03:54:57.289829+00
\.
COPY public.owed_kicks (id, node, service, client_id, reason, created_at, next_at, tries) FROM stdin;
1	gone	a1b2c3d4	e5f6g7h8	kicked	2026-12-25 03:54:59.138146+00	2026-12-25 04:54:59.138146+00	0
\.
COPY public.password_resets (user_id, hash, expires_at) FROM stdin;
b3f35a61-f51c-671e-fdf7-7f4d2998afa4	8cb4182ad5bf1c3b937d60229839186bf82ec6cfe2f4d842bff505fdc0db3fad	2027-01-01 03:54:37.021577+00
\.
COPY public.pictures (id, user_id, stream_id, type, bytes) FROM stdin;
e0c05420-8dd6-492e-aaaf-473f2633ab2b	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	\N	image/png	\\x89504e470d0a1a0a0000000d49484452000000800000008008020000004c5cf69c00000009704859730000000100000001004f25c4d60000015a49444154789cedce410900301004b1f5eff9a032f298420464b77d901fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc43dce4c43b23e45fee30000000049454e44ae426082
\.
COPY public.recordings (id, stream_id, title, started_at, stopped_at, finished_at, deleted_at, duration_ms, bytes, gaps, edge, turn, lease_until) FROM stdin;
3809187c-ce69-48a9-9f58-e9837406e6af	cmxriofn9j2v	Évening show	2026-12-25 03:54:38.525523+00	2026-12-25 03:54:51.731782+00	2026-12-25 03:54:55.09913+00	\N	13328	75200	0	\N	1	\N
\.
COPY public.refinery_schema_history (version, name, applied_on, checksum) FROM stdin;
1	accounts_streams	2026-12-25T03:54:23.92799819Z	2245594985273934169
2	claims_broadcasts	2026-12-25T03:54:24.136269858Z	8983147452312315236
3	nodes	2026-12-25T03:54:24.276213162Z	739699378840309628
5	claims_load	2026-12-25T03:54:24.304013543Z	2933141333758946798
6	node_srt_encrypted	2026-12-25T03:54:24.326188354Z	11198828847859356961
7	account_changes	2026-12-25T03:54:24.328842031Z	5417243086710418870
8	own_accounts	2026-12-25T03:54:24.358759894Z	8585503449825505919
9	stream_keys	2026-12-25T03:54:24.374869649Z	3264049807261311521
10	share_links	2026-12-25T03:54:24.43436668Z	18141250067170393075
11	streamers	2026-12-25T03:54:24.445382771Z	8238402708656959430
12	broadcasts_at	2026-12-25T03:54:24.496094215Z	10953202911419361117
13	reserved_handles	2026-12-25T03:54:24.512011118Z	13020296561873343356
14	webhooks	2026-12-25T03:54:24.513343968Z	1791410910152035902
15	pictures	2026-12-25T03:54:24.580271736Z	12908265838455728515
16	api_keys	2026-12-25T03:54:24.613863329Z	6031937702724739805
17	recordings	2026-12-25T03:54:24.643669182Z	6748254089625833063
18	company_login	2026-12-25T03:54:24.681980688Z	17875833928299638704
19	outputs	2026-12-25T03:54:24.699625412Z	9393737396579852123
20	totp	2026-12-25T03:54:24.717520315Z	16453737369234906827
21	views	2026-12-25T03:54:24.725112905Z	10928460341488897102
22	session_events	2026-12-25T03:54:24.759445168Z	10085585355468221761
23	session_started	2026-12-25T03:54:24.772766383Z	4271794636776222344
24	broadcast_reasons	2026-12-25T03:54:24.787270967Z	10527509154087137723
\.
COPY public.refresh_families (id, user_id, created_at, revoked_at, revoked_reason, browser, system, ip, used_at) FROM stdin;
8b55eb89-4eb8-eb0b-64fb-ca217583c630	9e0994ba-6110-8c0b-b93f-8a68d9480e83	2026-12-25 03:54:32.778027+00	\N	\N	\N	\N	127.0.0.1	2026-12-25 03:54:32.778027+00
d3598dbd-78e4-cc7a-0dc9-78c3a3647984	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	2026-12-25 03:54:34.907836+00	\N	\N	\N	\N	127.0.0.1	2026-12-25 03:54:34.907836+00
68a9767a-82b4-8b52-207b-cb5a6afefce1	6682d473-b484-277c-0a3b-90632cb42b8f	2026-12-25 03:54:35.217874+00	\N	\N	\N	\N	127.0.0.1	2026-12-25 03:54:35.217874+00
a0f4bca1-bf02-5fa9-9c1d-3cf083442322	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	2026-12-25 03:54:36.558859+00	\N	\N	\N	\N	127.0.0.1	2026-12-25 03:54:36.558859+00
a2a00028-8226-7760-7727-979e9e9b5fe1	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	2026-12-25 03:54:37.248731+00	\N	\N	\N	\N	127.0.0.1	2026-12-25 03:54:37.248731+00
\.
COPY public.refresh_tokens (hash, family_id, created_at, expires_at, used_at, used_client, successor_salt) FROM stdin;
e036b9210ea1bdf81dac280642c8f5e63a03b1ec23958f0fb7acecc11541e190	8b55eb89-4eb8-eb0b-64fb-ca217583c630	2026-12-25 03:54:32.778027+00	2027-01-24 03:54:32.807823+00	\N	\N	\N
9b8ba9e48a0bd558d8c787eb61f5a4c6dc9844768ab6f6ed5864d1645531d796	d3598dbd-78e4-cc7a-0dc9-78c3a3647984	2026-12-25 03:54:34.907836+00	2027-01-24 03:54:34.963982+00	\N	\N	\N
3e224f812f574dd2fcc0944241764110c994f7579f10786698308bd6d31223b0	68a9767a-82b4-8b52-207b-cb5a6afefce1	2026-12-25 03:54:35.217874+00	2027-01-24 03:54:35.246782+00	\N	\N	\N
1b8768e340315ba9ceedaa65a928a039db3ce6c0492c1777d77f80b94fc290e0	a0f4bca1-bf02-5fa9-9c1d-3cf083442322	2026-12-25 03:54:36.558859+00	2027-01-24 03:54:36.589587+00	\N	\N	\N
9fcde8e6d6ba146b23c82d2e8b7a203cd1cb5416ddd2ffc2f92fffd363d2c67a	a2a00028-8226-7760-7727-979e9e9b5fe1	2026-12-25 03:54:37.248731+00	2027-01-24 03:54:37.25067+00	\N	\N	\N
\.
COPY public.samples (stream_id, at, viewers, kbps_in, kbps_out) FROM stdin;
pkaavmo0z5z1	2026-12-25 03:54:46.872+00	0	0	0
cmxriofn9j2v	2026-12-25 03:54:46.872+00	1	0	0
\.
COPY public.secrets (id, kind, public_key, sealed, created_at, active_from, honoured_until) FROM stdin;
0077358e-7189-e89b-0a2b-a8e7785dfdb2	cluster	\N	\\x1179d48cc9c6b6d2066b74e240fb41f300a4d12a783602eb9fd96074848bb9e1189f72a1622587c216f78cd28a0161698032394969e99d514218073b	2026-12-25 03:54:25.083811+00	2026-12-25 03:54:25.083811+00	\N
718d5a7f-7e3a-ff8f-747d-5fac94c43dec	stream_key	\N	\\xf3c39e434e3673bff369e46d555ab74aaa6671a85a67d16f67355d33ed0dfc7f97a735272da668f8145b4621a7dd90bdb8d8b4c10bb62f11db4ad401	2026-12-25 03:54:25.083811+00	2026-12-25 03:54:25.083811+00	\N
ef81e3cd-90e9-7f00-3cbf-895a7482c666	token_key	\\xfa05d29a519392d001e2d801d3c3b35e6691b912097fabc50951e48354385c7a	\\x14d54f18227863d148ebbc5c157e40ad56c98c4c92ca88e1304f1b6545f04313cbf29363c2ff80c904076002efb6f46dc4c9b4d80a77cb251ed61e35bee09829a98e9c713018b5ebf6e46932	2026-12-25 03:54:25.083811+00	2026-12-25 03:54:25.083811+00	\N
\.
COPY public.stream_keys (hash, stream_id, created_at, expires_at, id, name) FROM stdin;
54dd9301add0479cb6dd241337c7a3d65cea38d10778d6ddcbfe114ad82e32c9	cmxriofn9j2v	2026-12-25 03:54:37.364467+00	\N	6f60442a-28a1-49e7-ac1a-7ed4232938c3	\N
3c0d81e860ec328235dcfa96a35f5cce3f6d540fcb580abd567e3592dfc319ad	pkaavmo0z5z1	2026-12-25 03:54:37.451886+00	\N	5fdc2506-33af-4f09-bb9d-b96a43980f71	\N
44abbd6993f2d0008bdba27a6b2118f633a7f4e92e4570eca2274ddfac6b4239	cmxriofn9j2v	2026-12-25 03:54:37.532827+00	\N	e991d152-a898-48c2-bc6f-24a88c37bdf7	Studio
\.
COPY public.streams (id, owner_id, title, visibility, created_at, updated_at, deleted_at, starts_at, record) FROM stdin;
pkaavmo0z5z1	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	Restream	public	2026-12-25 03:54:37.451886+00	2026-12-25 03:54:37.451886+00	\N	\N	f
cmxriofn9j2v	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	Évening show	private	2026-12-25 03:54:37.364467+00	2026-12-25 03:54:37.532827+00	\N	\N	t
\.
COPY public.tokens (id, stream_id, made_by, action, single_use, ip, created_at, expires_at, revoked_at, code_hash, name) FROM stdin;
399207cb-5243-6094-c999-ad7b591eac4f	cmxriofn9j2v	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	play	f	\N	2026-12-25 03:54:37+00	2026-12-26 03:54:37+00	\N	53cab38bfff228ba55b37a9231b9ed12928d430892f217c2032ad72626452570	Guests
91e4340f-b7b9-da33-00cd-24bb2c4038ae	cmxriofn9j2v	0e533a92-2f5b-ad93-acf2-336a91c2fe7f	play	f	\N	2026-12-25 03:54:57+00	2026-12-25 03:55:57+00	\N	\N	\N
\.
COPY public.users (id, email, password_hash, display_name, role, created_at, disabled_at, handle, company_subject, totp, totp_period) FROM stdin;
9e0994ba-6110-8c0b-b93f-8a68d9480e83	admin@keystone.local	$argon2id$v=19$m=19456,t=2,p=1$DZB1r/FYCS9Lry5xEJ5//w$uIoJlzr9vWXAEXa6YDnxftkb7eAbO7cZSij2Pp76+dA	admin	admin	2026-12-25 03:54:25.886242+00	\N	admin2	\N	\N	0
6682d473-b484-277c-0a3b-90632cb42b8f	careful@example.org	$argon2id$v=19$m=19456,t=2,p=1$RuIDsOCuVJ1mG85UzIpt3g$p3Bf60co/yhA4CBXQpPmXhPtZ7bNngsQBXCk8HKngyc	Zoë careful	user	2026-12-25 03:54:33.385637+00	\N	zoe-careful	\N	\\x60935594b5f619bd455f274d73849137b0f2566bdd2969687496d1d0e741d8a9c4e5d8aba2f3c8a8de436d9824ef49c3	59939029
0e533a92-2f5b-ad93-acf2-336a91c2fe7f	owner@example.org	$argon2id$v=19$m=19456,t=2,p=1$mGixLcxjOAsFQqY/gSwVMA$Ix7FwRCrmmdSkMRz+TYxAPQgMmsbOI/APQhQbN2lusA	Zoë owner	admin	2026-12-25 03:54:33.150435+00	\N	renamed	\N	\N	0
b3f35a61-f51c-671e-fdf7-7f4d2998afa4	invited@example.org	$argon2id$v=19$m=19456,t=2,p=1$0vwRT+BSesMy8t+69oX8Nw$1GN+AmCWK3AS1NAUEtOznPSxlYhBWg0izKM9ldExZ6E	invited	user	2026-12-25 03:54:37.015353+00	\N	invited	\N	\N	0
\.
COPY public.views (id, stream_id, protocol, edge, ip, started_at, ended_at, reason, bytes, first_picture_ms, round_trip_ms, jitter_ms, loss_percent, stalled_ms) FROM stdin;
e24b2978-953d-54fb-41cb-650e553012fe	cmxriofn9j2v	rtmp	edge-palqo78h	127.0.0.1	2026-12-25 03:54:44.614+00	2026-12-25 03:54:51.794+00	client_left	35707	\N	\N	\N	\N	\N
\.
COPY public.webhooks (id, url, events, enabled, secret, previous_secret, previous_until, created_at) FROM stdin;
1cee2bca-58f0-48b6-bb73-9d1e9b9a8602	http://127.0.0.1:41079/	{stream.live,stream.ended,session.started,session.ended,recording.ready}	t	\\xafeb4b7985dd532faa93eb93c1dc6349885809e063480dbc767ff5aadb58625f60b3b7b3fc892fadd452c677c5a1ec3802d6ac9c59f5c94d937f7684	\N	\N	2026-12-25 03:54:37.317524+00
\.
SELECT pg_catalog.setval('public.audit_log_id_seq', 21, true);
SELECT pg_catalog.setval('public.events_seq_seq', 8, true);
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
ALTER TABLE ONLY public.stream_keys
    ADD CONSTRAINT stream_keys_pkey PRIMARY KEY (hash);
ALTER TABLE ONLY public.streams
    ADD CONSTRAINT streams_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.tokens
    ADD CONSTRAINT tokens_code_hash_key UNIQUE (code_hash);
ALTER TABLE ONLY public.tokens
    ADD CONSTRAINT tokens_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.users
    ADD CONSTRAINT users_company_subject_key UNIQUE (company_subject);
ALTER TABLE ONLY public.users
    ADD CONSTRAINT users_handle_key UNIQUE (handle);
ALTER TABLE ONLY public.users
    ADD CONSTRAINT users_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.views
    ADD CONSTRAINT views_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.webhooks
    ADD CONSTRAINT webhooks_pkey PRIMARY KEY (id);
CREATE INDEX api_keys_of ON public.api_keys USING btree (user_id, created_at DESC);
CREATE INDEX audit_log_actor ON public.audit_log USING btree (actor, id DESC);
CREATE INDEX broadcasts_at ON public.broadcasts USING btree (started_at DESC, id DESC);
CREATE INDEX broadcasts_of ON public.broadcasts USING btree (stream_id, started_at DESC, id DESC);
CREATE INDEX broadcasts_session ON public.broadcasts USING btree (session_id);
CREATE INDEX claims_client ON public.claims USING btree (node, service, client_id) WHERE (state = 'live'::text);
CREATE INDEX claims_node ON public.claims USING btree (node) WHERE (state <> 'free'::text);
CREATE INDEX claims_reserved ON public.claims USING btree (reserved_until) WHERE (state = 'reserved'::text);
CREATE INDEX claims_session ON public.claims USING btree (session_id) WHERE (session_id IS NOT NULL);
CREATE INDEX deliveries_event ON public.deliveries USING btree (event);
CREATE INDEX deliveries_open ON public.deliveries USING btree (webhook_id, state, event) WHERE (state <> 'delivered'::text);
CREATE INDEX events_at ON public.events USING btree (at);
CREATE UNIQUE INDEX events_started ON public.events USING btree (subject) WHERE (type = 'session.started'::text);
CREATE INDEX outputs_of ON public.outputs USING btree (stream_id, created_at);
CREATE INDEX owed_kicks_due ON public.owed_kicks USING btree (next_at);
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
CREATE INDEX tokens_expiry ON public.tokens USING btree (expires_at);
CREATE INDEX tokens_of ON public.tokens USING btree (stream_id, created_at DESC, id DESC);
CREATE UNIQUE INDEX users_email ON public.users USING btree (lower(email));
CREATE INDEX users_newest ON public.users USING btree (created_at DESC, id DESC);
CREATE INDEX views_ended ON public.views USING btree (ended_at);
CREATE INDEX views_of ON public.views USING btree (stream_id, started_at DESC, id DESC);
CREATE TRIGGER broadcasts_begun AFTER INSERT ON public.broadcasts FOR EACH ROW EXECUTE FUNCTION public.broadcasts_event();
CREATE TRIGGER broadcasts_ended AFTER UPDATE OF ended_at ON public.broadcasts FOR EACH ROW WHEN (((old.ended_at IS NULL) AND (new.ended_at IS NOT NULL))) EXECUTE FUNCTION public.broadcasts_event();
CREATE TRIGGER broadcasts_public BEFORE INSERT ON public.broadcasts FOR EACH ROW EXECUTE FUNCTION public.broadcasts_public();
CREATE TRIGGER broadcasts_recorded AFTER INSERT ON public.broadcasts FOR EACH ROW EXECUTE FUNCTION public.broadcasts_recorded();
CREATE TRIGGER claims_counted_changed AFTER UPDATE ON public.claims REFERENCING OLD TABLE AS stale NEW TABLE AS fresh FOR EACH STATEMENT EXECUTE FUNCTION public.claims_counted_changed();
CREATE TRIGGER claims_counted_new AFTER INSERT ON public.claims REFERENCING NEW TABLE AS fresh FOR EACH STATEMENT EXECUTE FUNCTION public.claims_counted_new();
CREATE TRIGGER events_queued AFTER INSERT ON public.events FOR EACH ROW EXECUTE FUNCTION public.events_queued();
CREATE TRIGGER recordings_ready AFTER UPDATE OF finished_at ON public.recordings FOR EACH ROW WHEN (((old.finished_at IS NULL) AND (new.finished_at IS NOT NULL))) EXECUTE FUNCTION public.recordings_event();
CREATE TRIGGER streams_picture_deleted AFTER UPDATE OF deleted_at ON public.streams FOR EACH ROW WHEN ((new.deleted_at IS NOT NULL)) EXECUTE FUNCTION public.streams_picture_deleted();
CREATE TRIGGER streams_recordings_deleted AFTER UPDATE OF deleted_at ON public.streams FOR EACH ROW WHEN ((new.deleted_at IS NOT NULL)) EXECUTE FUNCTION public.streams_recordings_deleted();
CREATE TRIGGER users_handle BEFORE INSERT OR UPDATE ON public.users FOR EACH ROW WHEN ((new.handle IS NULL)) EXECUTE FUNCTION public.users_handle();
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
ALTER TABLE ONLY public.outputs
    ADD CONSTRAINT outputs_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.password_resets
    ADD CONSTRAINT password_resets_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.pictures
    ADD CONSTRAINT pictures_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.pictures
    ADD CONSTRAINT pictures_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recordings
    ADD CONSTRAINT recordings_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.refresh_families
    ADD CONSTRAINT refresh_families_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.refresh_tokens
    ADD CONSTRAINT refresh_tokens_family_id_fkey FOREIGN KEY (family_id) REFERENCES public.refresh_families(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.samples
    ADD CONSTRAINT samples_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.stream_keys
    ADD CONSTRAINT stream_keys_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.tokens
    ADD CONSTRAINT tokens_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.views
    ADD CONSTRAINT views_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);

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
CREATE FUNCTION public.audience_from_ms(stream text) RETURNS bigint
    LANGUAGE sql STABLE
    AS $$
    SELECT coalesce((extract(epoch FROM rehearsal_media_at) * 1000)::int8 + 2000, 0) FROM streams WHERE id = stream AND NOT rehearsal
$$;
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
    NEW.public := (SELECT visibility = 'public' AND NOT rehearsal FROM streams WHERE id = NEW.stream_id);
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
CREATE FUNCTION public.can_rewind(stream text, started timestamp with time zone, stopped timestamp with time zone) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT NOT rehearsal AND started >= coalesce(rehearsal_media_at, '-infinity') AND (stopped IS NULL OR EXISTS (
        SELECT 1 FROM (SELECT * FROM broadcasts WHERE stream_id = stream ORDER BY started_at DESC LIMIT 1) b
        WHERE (b.ended_at IS NULL OR b.interrupted) AND b.started_at < stopped))
    FROM streams WHERE id = stream
$$;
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
CREATE FUNCTION public.event_start(stream text) RETURNS timestamp with time zone
    LANGUAGE plpgsql STABLE
    AS $$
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
CREATE FUNCTION public.events_drill() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF EXISTS (SELECT 1 FROM drills WHERE stream_id = NEW.data ->> 'stream') THEN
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
CREATE FUNCTION public.hide_recordings(ids uuid[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE sources SET consented = ARRAY(SELECT unnest(consented) EXCEPT SELECT unnest(ids)) WHERE recordings && ids;
    PERFORM withdraw_recording(s.id, listed) FROM sources s JOIN streams t ON t.id = s.stream_id, unnest(s.recordings) listed
    WHERE s.recordings && ids AND listed = ANY (ids) AND t.visibility <> 'private';
    UPDATE recordings SET private = true
    WHERE id IN (SELECT copy FROM recording_copies WHERE original = ANY (ids)) AND NOT private AND id <> ALL (ids);
END $$;
CREATE FUNCTION public.id_text(id uuid) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT replace(id::text, '-', '') $$;
CREATE FUNCTION public.manages(stream text, account uuid) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT EXISTS (SELECT 1 FROM streams WHERE id = stream AND owner_id = account)
        OR EXISTS (SELECT 1 FROM stream_managers WHERE stream_id = stream AND user_id = account)
$$;
CREATE FUNCTION public.may_download(credential uuid, owner uuid) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT EXISTS (SELECT 1 FROM users WHERE disabled_at IS NULL AND (id = owner OR role = 'admin') AND id IN (
        SELECT user_id FROM refresh_families WHERE id = credential AND revoked_at IS NULL
        UNION ALL SELECT user_id FROM api_keys WHERE id = credential))
$$;
CREATE FUNCTION public.may_download_stream(credential uuid, stream text) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT EXISTS (SELECT 1 FROM users WHERE disabled_at IS NULL AND (role = 'admin' OR manages(stream, id)) AND id = ANY (ARRAY(
        SELECT user_id FROM refresh_families WHERE id = credential AND revoked_at IS NULL
        UNION ALL SELECT user_id FROM api_keys WHERE id = credential)))
$$;
CREATE FUNCTION public.may_watch(stream text, account uuid) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN EXISTS (
        SELECT 1 FROM streams s, users u WHERE s.id = stream AND s.deleted_at IS NULL AND u.id = account AND u.disabled_at IS NULL AND (
            NOT EXISTS (SELECT 1 FROM blocked_viewers WHERE stream_id = stream AND user_id = account) AND (
                s.visibility <> 'private' AND NOT EXISTS (
                    SELECT 1 FROM recordings WHERE stream_id = stream AND published_for = 'audience' AND private AND deleted_at IS NULL)
                OR s.audience -> 'signed_in' = 'true'
                OR u.company_subject IS NOT NULL AND s.audience -> 'groups' ?| u.sso_groups
                OR (s.listed_since ->> lower(u.email))::timestamptz > coalesce(u.email_claimed_at, '-infinity'))
            OR u.role = 'admin' OR manages(stream, account)));
END $$;
CREATE FUNCTION public.ms_to_time(ms bigint) RETURNS timestamp with time zone
    LANGUAGE sql STABLE
    AS $$
    SELECT to_timestamp(ms / 1000) + ms % 1000 * interval '1 millisecond'
$$;
CREATE FUNCTION public.needs_token(recording uuid) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT r.private OR r.draft OR s.visibility = 'private' OR coalesce(r.trim_from_ms, 0) > 0 OR r.trim_to_ms IS NOT NULL
    FROM recordings r JOIN streams s ON s.id = r.stream_id WHERE r.id = recording
$$;
SET default_tablespace = '';
SET default_table_access_method = heap;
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
    draft boolean DEFAULT false NOT NULL,
    trim_from_ms bigint,
    trim_to_ms bigint,
    not_before_ms bigint DEFAULT 0 NOT NULL,
    keep boolean DEFAULT false NOT NULL,
    series_started_at timestamp with time zone,
    continues boolean DEFAULT false NOT NULL,
    next uuid,
    predates_rollover boolean DEFAULT false NOT NULL,
    captions_revision bigint DEFAULT 0 NOT NULL,
    published_for text,
    ends_in_rehearsal boolean DEFAULT false NOT NULL,
    retained_from timestamp with time zone,
    is_spared boolean DEFAULT false NOT NULL,
    expired_at timestamp with time zone,
    expired_draft boolean,
    expired_trim_to_ms bigint,
    part_of uuid,
    CONSTRAINT recordings_missing_track_check CHECK ((missing_track = ANY (ARRAY['video_missing'::text, 'audio_missing'::text]))),
    CONSTRAINT recordings_published_for_check CHECK ((published_for = ANY (ARRAY['audience'::text, 'everyone'::text]))),
    CONSTRAINT recordings_title_check CHECK (((length(title) >= 1) AND (length(title) <= 120)))
);
CREATE FUNCTION public.pause_recording(r public.recordings) RETURNS void
    LANGUAGE sql
    AS $$
    INSERT INTO recording_pauses (stream_id, broadcast_id, reason, started_at, resumes, series_started_at, private)
    SELECT s.id, b.id, CASE WHEN lacks_room THEN r.problem ELSE 'stopped' END, r.stopped_at,
        lacks_room OR (s.record AND r.deleted_at IS NOT NULL), coalesce(r.series_started_at, r.started_at), recording_stays_private(r)
    FROM streams s JOIN broadcasts b ON b.stream_id = s.id, coalesce(r.problem IN ('disk_full', 'quota_exceeded'), false) AS lacks_room
    WHERE s.id = r.stream_id AND s.deleted_at IS NULL AND (b.ended_at IS NULL OR b.interrupted) AND b.started_at <= r.stopped_at
    ON CONFLICT DO NOTHING
$$;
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
CREATE FUNCTION public.recording_is_visible(r public.recordings, audience text) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT r.deleted_at IS NULL AND (audience = 'owner' OR (
        (r.finished_at IS NULL OR r.duration_ms > 0) AND (audience = 'token' OR NOT r.private) AND NOT recording_is_withheld(r)))
$$;
CREATE FUNCTION public.recording_is_withheld(r public.recordings) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT r.draft AND NOT can_rewind(r.stream_id, r.started_at, r.stopped_at)
$$;
CREATE FUNCTION public.recording_stays_private(r public.recordings) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT r.private AND visibility <> 'private' AND (private_media_at > r.started_at - interval '40 seconds') IS NOT TRUE
    FROM streams WHERE id = r.stream_id
$$;
CREATE FUNCTION public.recording_trim(r public.recordings) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT CASE WHEN r.trim_from_ms > 0 OR r.trim_to_ms IS NOT NULL THEN
        jsonb_build_object('from_ms', coalesce(r.trim_from_ms, 0), 'to_ms', r.trim_to_ms) END
$$;
CREATE FUNCTION public.recordings_audience() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    SELECT audience_from_ms(id), NEW.draft OR review_recordings INTO NEW.not_before_ms, NEW.draft FROM streams WHERE id = NEW.stream_id;
    RETURN CASE WHEN NEW.not_before_ms IS NOT NULL THEN NEW END;
END $$;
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
CREATE FUNCTION public.recordings_pauses() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF NEW.stopped_at IS NULL THEN
        UPDATE recording_pauses SET ended_at = now() WHERE stream_id = NEW.stream_id AND ended_at IS NULL;
    ELSE
        PERFORM pause_recording(NEW);
    END IF;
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
CREATE FUNCTION public.recordings_programmes() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF NEW.deleted_at IS NULL THEN
        PERFORM hide_recordings(ARRAY[NEW.id]);
    ELSE
        PERFORM withdraw_recording(id, NEW.id) FROM sources WHERE recordings @> ARRAY[NEW.id];
    END IF;
    RETURN NULL;
END $$;
CREATE FUNCTION public.recordings_unpublished() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    NEW.draft := NEW.draft OR (SELECT review_recordings FROM streams WHERE id = NEW.stream_id);
    RETURN NEW;
END $$;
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
    real_time boolean DEFAULT false NOT NULL,
    video text,
    audience jsonb,
    listed_since jsonb,
    summary text,
    duration_minutes integer,
    rehearsal boolean DEFAULT false NOT NULL,
    rehearsal_media_at timestamp with time zone,
    review_recordings boolean DEFAULT false NOT NULL,
    replay_id uuid,
    audience_media_at timestamp with time zone,
    review_media_at timestamp with time zone,
    max_viewers integer,
    expected_viewers integer,
    CONSTRAINT streams_id_check CHECK ((id ~ '^[A-Za-z0-9_-]{1,64}$'::text)),
    CONSTRAINT streams_title_check CHECK (((length(title) >= 1) AND (length(title) <= 120))),
    CONSTRAINT streams_video_check CHECK ((video = ANY (ARRAY['original'::text, 'h264'::text]))),
    CONSTRAINT streams_visibility_check CHECK ((visibility = ANY (ARRAY['public'::text, 'unlisted'::text, 'private'::text])))
);
CREATE FUNCTION public.rehearsal_of(s public.streams) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object('rehearsal', s.rehearsal, 'rehearsal_media_ms', (extract(epoch FROM s.rehearsal_media_at) * 1000)::int8)
$$;
CREATE FUNCTION public.roll_over(recording uuid, holder text, cut timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    stream streams;
    ended  recordings;
BEGIN
    -- Without this lock, a concurrent change of the stream's visibility would miss the new recording.
    SELECT * INTO stream FROM streams WHERE id = (SELECT stream_id FROM recordings WHERE id = recording) FOR SHARE;
    UPDATE recordings SET stopped_at = cut, next = gen_random_uuid(), keep = keep OR predates_rollover
    WHERE id = recording AND edge = holder AND stopped_at IS NULL AND started_at < cut
      AND EXISTS (SELECT 1 FROM claims WHERE stream_id = stream.id AND state = 'live')
    RETURNING * INTO ended;
    IF FOUND THEN
        INSERT INTO recordings (id, stream_id, title, started_at, series_started_at, continues, private, edge, turn, lease_until)
        VALUES (ended.next, stream.id, stream.title, cut, coalesce(ended.series_started_at, ended.started_at), true,
            recording_stays_private(ended) OR (stream.private_media_at > cut - interval '40 seconds') IS TRUE, holder, 1, ended.lease_until);
    END IF;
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
CREATE FUNCTION public.streams_go_live() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    NEW.rehearsal_media_at := (SELECT coalesce(ended_at, now()) FROM broadcasts WHERE stream_id = NEW.id ORDER BY started_at DESC LIMIT 1);
    NEW.replay_id := NULL;
    RETURN NEW;
END $$;
CREATE FUNCTION public.streams_listed_since() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    NEW.listed_since := (SELECT jsonb_object_agg(lower(email), coalesce(OLD.listed_since -> lower(email), to_jsonb(now())))
                         FROM jsonb_array_elements_text(NEW.audience -> 'users') email);
    RETURN NEW;
END $$;
CREATE FUNCTION public.streams_periods() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
    media_at timestamptz := (SELECT coalesce(ended_at, now()) FROM broadcasts WHERE stream_id = NEW.id ORDER BY started_at DESC LIMIT 1);
BEGIN
    IF OLD.audience IS NULL AND NEW.audience IS NOT NULL THEN
        NEW.audience_media_at := media_at;
    END IF;
    IF NEW.review_recordings AND NOT OLD.review_recordings THEN
        NEW.review_media_at := media_at;
    END IF;
    RETURN NEW;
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
CREATE FUNCTION public.streams_programmes() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF NEW.visibility = 'private' THEN
        PERFORM hide_recordings(ARRAY(SELECT id FROM recordings WHERE stream_id = NEW.id));
    ELSE
        PERFORM withdraw_recording(id, listed) FROM sources, unnest(recordings) listed
        WHERE stream_id = NEW.id AND needs_token(listed) AND listed <> ALL (consented);
    END IF;
    RETURN NULL;
END $$;
CREATE FUNCTION public.streams_record_changed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF NEW.record THEN
        INSERT INTO recordings (stream_id, title)
        SELECT NEW.id, NEW.title FROM broadcasts WHERE stream_id = NEW.id AND (ended_at IS NULL OR interrupted) LIMIT 1
        ON CONFLICT DO NOTHING;
    ELSE
        UPDATE recordings SET stopped_at = now() WHERE stream_id = NEW.id AND stopped_at IS NULL;
        UPDATE recording_pauses SET resumes = false WHERE stream_id = NEW.id AND ended_at IS NULL;
    END IF;
    RETURN NULL;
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
CREATE FUNCTION public.streams_rehearsal() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    -- Its last segment can reach into the rehearsal.
    UPDATE recordings SET stopped_at = now(), draft = true
    WHERE stream_id = NEW.id AND stopped_at IS NULL AND (NEW.rehearsal OR started_at < now());
    IF NOT NEW.rehearsal THEN
        UPDATE broadcasts SET public = (NEW.visibility = 'public') WHERE stream_id = NEW.id AND (ended_at IS NULL OR interrupted);
        IF FOUND AND NEW.record THEN
            INSERT INTO recordings (stream_id, title) VALUES (NEW.id, NEW.title) ON CONFLICT DO NOTHING;
        END IF;
    END IF;
    RETURN NULL;
END $$;
CREATE FUNCTION public.streams_review() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE recordings SET draft = true WHERE stream_id = NEW.id AND NOT draft AND (private OR stopped_at IS NULL);
    RETURN NULL;
END $$;
CREATE FUNCTION public.time_text(at timestamp with time zone) RETURNS text
    LANGUAGE sql STABLE
    AS $$ SELECT to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') $$;
CREATE FUNCTION public.time_to_ms(moment timestamp with time zone) RETURNS bigint
    LANGUAGE sql STABLE
    AS $$
    SELECT floor(extract(epoch FROM moment)::numeric * 1000)::int8
$$;
CREATE FUNCTION public.token_audience(jti uuid) RETURNS text
    LANGUAGE sql STABLE
    AS $$
    SELECT CASE WHEN jti IS NULL THEN 'public'
        WHEN substr(uuid_send(jti), 1, 7) = 'preview'::bytea OR EXISTS (SELECT 1 FROM downloads WHERE token = jti) THEN 'owner'
        ELSE 'token' END
$$;
CREATE FUNCTION public.track_copies() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF EXISTS (SELECT 1 FROM sources WHERE stream_id = NEW.stream_id AND recordings <> '{}') THEN
        WITH added AS (
            INSERT INTO recording_copies (original, copy)
            SELECT played.id, running.id FROM sources s
            JOIN claims c ON c.stream_id = s.stream_id AND c.state = 'live' AND c.credential = s.credential
            JOIN recordings running ON running.stream_id = s.stream_id AND running.stopped_at IS NULL
            JOIN recordings played ON played.id = ANY (s.recordings)
            WHERE s.stream_id = NEW.stream_id ON CONFLICT DO NOTHING RETURNING *
        )
        UPDATE recordings SET private = true WHERE id IN (SELECT copy FROM added WHERE needs_token(original));
    END IF;
    RETURN NULL;
END $$;
CREATE FUNCTION public.trimmed_ms(r public.recordings) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT greatest(least(r.duration_ms, CASE WHEN r.expired_at IS NULL THEN r.trim_to_ms ELSE r.expired_trim_to_ms END) - coalesce(r.trim_from_ms, 0), 0)
$$;
CREATE FUNCTION public.users_email_claimed() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    NEW.email_claimed_at := now();
    RETURN NEW;
END $$;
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
CREATE FUNCTION public.users_token_names() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE tokens SET name = NULL WHERE user_id = OLD.id;
    RETURN NULL;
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
CREATE FUNCTION public.withdraw_recording(source uuid, recording uuid) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    programme sources;
    elapsed_ms bigint;
    shift_ms bigint;
BEGIN
    SELECT * INTO programme FROM sources WHERE id = source AND recording = ANY (recordings) FOR UPDATE;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    elapsed_ms := greatest(extract(epoch FROM now() - programme.start_at) * 1000, 0);
    -- The completed rounds of a loop, plus what the current round has played of this recording.
    SELECT elapsed_ms - min(position_ms) + sum(least(greatest(position_ms - begin_ms, 0), length_ms)) INTO shift_ms FROM (
        SELECT r.id, length_ms, sum(length_ms) OVER (ORDER BY place) - length_ms AS begin_ms,
               CASE WHEN programme.repeats THEN elapsed_ms % greatest(sum(length_ms) OVER (), 1) ELSE elapsed_ms END AS position_ms
        FROM unnest(programme.recordings) WITH ORDINALITY AS listed (id, place) JOIN recordings r ON r.id = listed.id, trimmed_ms(r) length_ms
    ) slots WHERE id = recording;
    UPDATE sources SET start_at = start_at + shift_ms * interval '1 millisecond', recordings = array_remove(recordings, recording),
        consented = array_remove(consented, recording), withdrawn = withdrawn || recording
    WHERE id = source;
END $$;
CREATE TABLE public.account_limits (
    user_id uuid NOT NULL,
    max_viewers bigint,
    traffic text NOT NULL
);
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
CREATE TABLE public.attendance (
    id bigint NOT NULL,
    stream_id text NOT NULL,
    viewer_id text NOT NULL,
    user_id uuid,
    replay boolean NOT NULL,
    started_at timestamp with time zone NOT NULL,
    ended_at timestamp with time zone NOT NULL
);
ALTER TABLE public.attendance ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.attendance_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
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
CREATE TABLE public.blocked_viewers (
    stream_id text NOT NULL,
    user_id uuid NOT NULL,
    added_at timestamp with time zone DEFAULT now() NOT NULL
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
    backup boolean DEFAULT false NOT NULL,
    rehearsal boolean DEFAULT false NOT NULL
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
CREATE TABLE public.clips (
    id uuid NOT NULL,
    stream_id text NOT NULL,
    made_by uuid NOT NULL,
    code_hash text NOT NULL,
    title text NOT NULL,
    starts_at timestamp with time zone NOT NULL,
    ends_at timestamp with time zone NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    expires_at timestamp with time zone NOT NULL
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
CREATE TABLE public.downloads (
    token uuid DEFAULT gen_random_uuid() NOT NULL,
    credential uuid NOT NULL,
    requested_at timestamp with time zone DEFAULT now() NOT NULL,
    made_by uuid,
    requested_with uuid,
    streams text[] DEFAULT '{}'::text[] NOT NULL
);
CREATE TABLE public.drills (
    stream_id text NOT NULL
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
CREATE TABLE public.installation (
    singleton boolean DEFAULT true NOT NULL,
    default_video text NOT NULL,
    CONSTRAINT installation_singleton_check CHECK (singleton)
);
CREATE TABLE public.mail_queue (
    id uuid NOT NULL,
    user_id uuid,
    invitation boolean NOT NULL,
    code_hash text,
    code bytea,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    due_at timestamp with time zone NOT NULL,
    tries integer DEFAULT 0 NOT NULL,
    error text,
    notice_id uuid,
    recipient text
);
CREATE TABLE public.manager_offers (
    stream_id text NOT NULL,
    user_id uuid NOT NULL,
    added_at timestamp with time zone DEFAULT now() NOT NULL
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
CREATE TABLE public.notices (
    id uuid NOT NULL,
    stream_id text,
    kind text,
    subject text NOT NULL,
    body text NOT NULL,
    calendar text,
    recipients bigint NOT NULL,
    sent bigint DEFAULT 0 NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL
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
    made_by uuid,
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
    self_service boolean DEFAULT false NOT NULL,
    requested_hash text,
    requested_expires_at timestamp with time zone,
    CONSTRAINT password_resets_hash_check CHECK ((length(hash) = 64)),
    CONSTRAINT password_resets_requested_hash_check CHECK ((length(requested_hash) = 64))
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
CREATE TABLE public.problems (
    key text NOT NULL,
    data jsonb NOT NULL,
    started_at timestamp with time zone DEFAULT now() NOT NULL,
    seen_at timestamp with time zone DEFAULT now() NOT NULL,
    is_reported boolean DEFAULT false NOT NULL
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
CREATE TABLE public.recording_captions (
    recording_id uuid NOT NULL,
    language text NOT NULL,
    captions jsonb NOT NULL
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
CREATE TABLE public.recording_copies (
    original uuid NOT NULL,
    copy uuid NOT NULL
);
CREATE TABLE public.recording_edges (
    edge text NOT NULL,
    problem text,
    segments_waiting bigint NOT NULL,
    free_bytes bigint NOT NULL,
    reported_at timestamp with time zone DEFAULT now() NOT NULL,
    marker text,
    store_room_bytes bigint
);
CREATE TABLE public.recording_expiry (
    singleton boolean DEFAULT true NOT NULL,
    checked_at timestamp with time zone NOT NULL,
    written_by text NOT NULL,
    reason text,
    since timestamp with time zone,
    CONSTRAINT recording_expiry_singleton_check CHECK (singleton)
);
CREATE TABLE public.recording_holes (
    recording_id uuid NOT NULL,
    video boolean NOT NULL,
    from_ms bigint NOT NULL,
    until_ms bigint NOT NULL
);
CREATE TABLE public.recording_pauses (
    id bigint NOT NULL,
    stream_id text NOT NULL,
    broadcast_id uuid NOT NULL,
    reason text NOT NULL,
    started_at timestamp with time zone NOT NULL,
    ended_at timestamp with time zone,
    resumes boolean NOT NULL,
    series_started_at timestamp with time zone NOT NULL,
    private boolean NOT NULL
);
ALTER TABLE public.recording_pauses ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.recording_pauses_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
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
CREATE TABLE public.recording_retention (
    stream_id text NOT NULL,
    days integer,
    max_bytes bigint,
    CONSTRAINT recording_retention_days_check CHECK ((days > 0)),
    CONSTRAINT recording_retention_max_bytes_check CHECK ((max_bytes > 0))
);
CREATE TABLE public.recording_spans (
    recording_id uuid NOT NULL,
    from_ms bigint NOT NULL,
    until_ms bigint NOT NULL
);
CREATE TABLE public.recording_store (
    singleton boolean DEFAULT true NOT NULL,
    marker text NOT NULL,
    reported_at timestamp with time zone DEFAULT now() NOT NULL,
    CONSTRAINT recording_store_singleton_check CHECK (singleton)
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
    revision bigint DEFAULT 0 NOT NULL,
    consented uuid[] DEFAULT '{}'::uuid[] NOT NULL,
    withdrawn uuid[] DEFAULT '{}'::uuid[] NOT NULL,
    unreadable uuid[] DEFAULT '{}'::uuid[] NOT NULL,
    made_by uuid,
    CONSTRAINT sources_check CHECK ((((address IS NULL) = (server IS NULL)) AND ((address IS NULL) = (start_at IS NOT NULL)))),
    CONSTRAINT sources_mode_check CHECK ((mode = ANY (ARRAY['always'::text, 'on_demand'::text]))),
    CONSTRAINT sources_zone_check CHECK (((length(zone) >= 1) AND (length(zone) <= 64)))
);
CREATE TABLE public.srt_passphrases (
    id uuid NOT NULL,
    stream_id text NOT NULL,
    passphrase bytea NOT NULL
);
CREATE TABLE public.standby_sightings (
    broadcast_id uuid NOT NULL,
    seen_at timestamp with time zone DEFAULT now() NOT NULL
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
    lease_until timestamp with time zone NOT NULL,
    twin_session uuid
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
    made_by uuid,
    CONSTRAINT stream_keys_hash_check CHECK ((length(hash) = 64)),
    CONSTRAINT stream_keys_name_check CHECK (((length(name) >= 1) AND (length(name) <= 60)))
);
CREATE TABLE public.stream_managers (
    stream_id text NOT NULL,
    user_id uuid NOT NULL,
    added_at timestamp with time zone DEFAULT now() NOT NULL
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
    user_id uuid,
    max_viewers integer,
    CONSTRAINT tokens_action_check CHECK ((action = ANY (ARRAY['publish'::text, 'play'::text]))),
    CONSTRAINT tokens_code_hash_check CHECK ((length(code_hash) = 64)),
    CONSTRAINT tokens_name_check CHECK (((length(name) >= 1) AND (length(name) <= 60)))
);
CREATE TABLE public.usage_ledger (
    day date NOT NULL,
    account_id uuid NOT NULL,
    stream text NOT NULL,
    kind text NOT NULL,
    region text NOT NULL,
    millis bigint NOT NULL,
    bytes bigint NOT NULL
);
CREATE TABLE public.usage_reports (
    edge text NOT NULL,
    sequence bigint NOT NULL,
    at timestamp with time zone DEFAULT now() NOT NULL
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
    max_viewers bigint,
    monthly_sent_bytes bigint,
    CONSTRAINT user_quotas_ingest_kbps_check CHECK ((ingest_kbps >= '-1'::integer)),
    CONSTRAINT user_quotas_live_streams_check CHECK ((live_streams >= '-1'::integer)),
    CONSTRAINT user_quotas_max_viewers_check CHECK ((max_viewers >= '-1'::integer)),
    CONSTRAINT user_quotas_monthly_sent_bytes_check CHECK ((monthly_sent_bytes >= '-1'::integer)),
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
    watch_only boolean DEFAULT false NOT NULL,
    sso_groups text[] DEFAULT '{}'::text[] NOT NULL,
    email_claimed_at timestamp with time zone DEFAULT now(),
    sso_groups_overage boolean DEFAULT false NOT NULL,
    sso_claims text,
    invited_with text,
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
    viewer_id text,
    user_id uuid,
    token_name text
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
COPY public.account_limits (user_id, max_viewers, traffic) FROM stdin;
22dbafcc-3222-a1c6-8298-a79f12822864	500	available
\.
COPY public.api_keys (id, user_id, hash, name, scopes, created_at, last_used_at) FROM stdin;
994a17eb-f1ba-4f09-9343-1e1af2101986	22dbafcc-3222-a1c6-8298-a79f12822864	d9962654a6a8a56c52d4e07c27271e15c261beaac83505f68c38ee1c46d9f71f	Script	{streams:read}	2027-01-09 18:54:18.198029+00	\N
\.
COPY public.attendance (id, stream_id, viewer_id, user_id, replay, started_at, ended_at) FROM stdin;
1	c6xez28xhwb1	user:fbc054a3b96377ee27c7b3e8d6b15163	fbc054a3-b963-77ee-27c7-b3e8d6b15163	t	2027-01-09 18:56:41.394229+00	2027-01-09 18:56:44.394229+00
\.
COPY public.audit_log (id, at, actor, action, target, ip, detail) FROM stdin;
1	2027-01-09 18:54:03.728387+00	\N	node.enrol	node/node-0	\N	{"by": "NODES_BOOTSTRAP"}
2	2027-01-09 18:54:04.596504+00	\N	user.make_admin	user/f02a01db3d35efc5e8283d39d28aebe3	\N	{}
3	2027-01-09 18:54:09.086372+00	22dbafcc-3222-a1c6-8298-a79f12822864	user.register	user/22dbafcc3222a1c68298a79f12822864	127.0.0.1	{}
4	2027-01-09 18:54:09.368601+00	e204facc-9f53-63a9-4c20-6e949648772c	user.register	user/e204facc9f5363a94c206e949648772c	127.0.0.1	{}
5	2027-01-09 18:54:09.639994+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	user.register	user/0796dda2caa545e7193a44452e8f5b2a	127.0.0.1	{}
6	2027-01-09 18:54:09.902726+00	b14c6251-9bb0-b628-28bf-3cbc853a0863	user.register	user/b14c62519bb0b62828bf3cbc853a0863	127.0.0.1	{}
7	2027-01-09 18:54:10.220994+00	fbc054a3-b963-77ee-27c7-b3e8d6b15163	user.register	user/fbc054a3b96377ee27c7b3e8d6b15163	127.0.0.1	{}
8	2027-01-09 18:54:10.509155+00	508e20dc-1144-fb1d-cd1d-1a3cb53fd544	user.register	user/508e20dc1144fb1dcd1d1a3cb53fd544	127.0.0.1	{}
9	2027-01-09 18:54:10.769595+00	df72a2fb-77ea-cf3e-6090-6fd8604efb97	user.register	user/df72a2fb77eacf3e60906fd8604efb97	127.0.0.1	{}
10	2027-01-09 18:54:11.050985+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	user.register	user/5fbcbe90723dedb7fa79c5c9eafdf4af	127.0.0.1	{}
11	2027-01-09 18:54:11.634721+00	5ee0480f-9f41-796c-ce79-63dea2f6699b	user.register	user/5ee0480f9f41796cce7963dea2f6699b	127.0.0.1	{}
12	2027-01-09 18:54:12.245398+00	\N	user.make_admin	user/22dbafcc3222a1c68298a79f12822864	\N	{}
13	2027-01-09 18:54:13.409706+00	22dbafcc-3222-a1c6-8298-a79f12822864	user.login	user/22dbafcc3222a1c68298a79f12822864	127.0.0.1	{}
14	2027-01-09 18:54:13.830504+00	e204facc-9f53-63a9-4c20-6e949648772c	user.login	user/e204facc9f5363a94c206e949648772c	127.0.0.1	{}
15	2027-01-09 18:54:14.877007+00	e204facc-9f53-63a9-4c20-6e949648772c	user.enable_totp	user/e204facc9f5363a94c206e949648772c	127.0.0.1	{}
16	2027-01-09 18:54:15.348117+00	22dbafcc-3222-a1c6-8298-a79f12822864	user.change_handle	user/22dbafcc3222a1c68298a79f12822864	127.0.0.1	{"handle": "renamed"}
17	2027-01-09 18:54:16.444505+00	22dbafcc-3222-a1c6-8298-a79f12822864	user.change_profile	user/22dbafcc3222a1c68298a79f12822864	127.0.0.1	{"picture": true}
18	2027-01-09 18:54:17.851447+00	22dbafcc-3222-a1c6-8298-a79f12822864	user.login	user/22dbafcc3222a1c68298a79f12822864	127.0.0.1	{}
19	2027-01-09 18:54:18.198029+00	22dbafcc-3222-a1c6-8298-a79f12822864	user.create_api_key	user/22dbafcc3222a1c68298a79f12822864	127.0.0.1	{"key": "994a17eb-f1ba-4f09-9343-1e1af2101986", "name": "Script", "scopes": ["streams:read"]}
20	2027-01-09 18:54:18.293074+00	22dbafcc-3222-a1c6-8298-a79f12822864	user.create	user/2616f1d52c1bcf150cc936a858224e7c	127.0.0.1	{"role": "user"}
21	2027-01-09 18:54:18.598641+00	22dbafcc-3222-a1c6-8298-a79f12822864	user.login	user/22dbafcc3222a1c68298a79f12822864	127.0.0.1	{}
22	2027-01-09 18:54:18.725085+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create	stream/q1pq2x5lxeyf	127.0.0.1	{"title": "Évening show", "visibility": "private"}
23	2027-01-09 18:54:19.417472+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create	stream/bq2d3hk2bi33	127.0.0.1	{"title": "RTMP copy", "visibility": "public"}
24	2027-01-09 18:54:19.700577+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create	stream/wdg2kmffamts	127.0.0.1	{"title": "SRT copy", "visibility": "public"}
25	2027-01-09 18:54:19.908848+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.set_srt_passphrase	stream/wdg2kmffamts	127.0.0.1	{}
26	2027-01-09 18:54:20.092861+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create_output	stream/q1pq2x5lxeyf	127.0.0.1	{"host": "127.0.0.1", "name": "SRT"}
27	2027-01-09 18:54:20.284802+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create_output	stream/q1pq2x5lxeyf	127.0.0.1	{"host": "127.0.0.1", "name": "RTMP"}
28	2027-01-09 18:54:20.674399+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.update	stream/q1pq2x5lxeyf	127.0.0.1	{"title": null, "fields": ["description", "latency", "metadata"], "visibility": null}
29	2027-01-09 18:54:21.129834+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create_key	stream/q1pq2x5lxeyf	127.0.0.1	{"key": "8a35ea42-5d8b-4f6d-8488-2015537adc95", "name": "Studio"}
30	2027-01-09 18:54:21.445718+00	22dbafcc-3222-a1c6-8298-a79f12822864	user.set_quota	user/22dbafcc3222a1c68298a79f12822864	127.0.0.1	{"restreams": 4, "ingest_kbps": 20000, "max_viewers": 500, "live_streams": 9, "stored_bytes": 5000000000, "monthly_sent_bytes": 9000000000, "transcoded_streams": 2}
31	2027-01-09 18:54:21.804816+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.set_srt_passphrase	stream/q1pq2x5lxeyf	127.0.0.1	{}
32	2027-01-09 18:54:22.016327+00	22dbafcc-3222-a1c6-8298-a79f12822864	webhook.create	webhook/f64ef11d-86ed-459d-8248-31383a93e7a0	127.0.0.1	{"host": "127.0.0.1", "events": ["stream.live", "stream.ended", "stream.encoder_changed", "session.started", "session.ended", "recording.ready"], "enabled": true}
33	2027-01-09 18:54:22.368845+00	22dbafcc-3222-a1c6-8298-a79f12822864	link.create	stream/q1pq2x5lxeyf	127.0.0.1	{"token": "3e29236bf2f514d4cc16556e1e07d9e6", "action": "play", "single_use": false, "ttl_seconds": 86400}
34	2027-01-09 18:54:45.458964+00	22dbafcc-3222-a1c6-8298-a79f12822864	recording.publish	stream/q1pq2x5lxeyf	127.0.0.1	{"title": "Trailer", "recording": "a76e56ad5c6b4a0184c3afb8829eb7cd"}
35	2027-01-09 18:55:24.952237+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create	stream/82onytcxemdu	127.0.0.1	{"title": "Camera", "visibility": "public"}
36	2027-01-09 18:55:25.19276+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create	stream/jn1juz7b7o0w	127.0.0.1	{"title": "Rerun", "visibility": "public"}
37	2027-01-09 18:55:25.344504+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.set_source	stream/82onytcxemdu	127.0.0.1	{"mode": "on_demand", "backup": false, "server": "http://127.83.0.1:18554", "recordings": 0, "private_recordings": []}
38	2027-01-09 18:55:25.546075+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.set_source	stream/jn1juz7b7o0w	127.0.0.1	{"mode": "always", "backup": false, "server": null, "recordings": 1, "private_recordings": ["a76e56ad5c6b4a0184c3afb8829eb7cd"]}
39	2027-01-09 18:55:25.956505+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create	stream/7qszjk1v3wb7	127.0.0.1	{"title": "Encore", "visibility": "private"}
40	2027-01-09 18:55:26.390831+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.set_source	stream/7qszjk1v3wb7	127.0.0.1	{"mode": "always", "backup": false, "server": null, "recordings": 1, "private_recordings": []}
41	2027-01-09 18:55:29.685858+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.delete_source	stream/7qszjk1v3wb7	127.0.0.1	{}
42	2027-01-09 18:55:36.723243+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	user.login	user/0796dda2caa545e7193a44452e8f5b2a	127.0.0.1	{}
43	2027-01-09 18:55:37.119065+00	fbc054a3-b963-77ee-27c7-b3e8d6b15163	user.login	user/fbc054a3b96377ee27c7b3e8d6b15163	127.0.0.1	{}
44	2027-01-09 18:55:37.329661+00	22dbafcc-3222-a1c6-8298-a79f12822864	user.update	user/fbc054a3b96377ee27c7b3e8d6b15163	127.0.0.1	{"role": null, "disabled": null, "watch_only": true}
45	2027-01-09 18:55:37.431856+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	stream.create	stream/c6xez28xhwb1	127.0.0.1	{"title": "Town hall", "visibility": "private"}
46	2027-01-09 18:55:37.757182+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	stream.add_manager	stream/c6xez28xhwb1	127.0.0.1	{"user": "b14c62519bb0b62828bf3cbc853a0863"}
47	2027-01-09 18:55:38.529688+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	stream.set_retention	stream/c6xez28xhwb1	127.0.0.1	{"days": 30, "max_bytes": 1000000000}
48	2027-01-09 18:55:39.748493+00	508e20dc-1144-fb1d-cd1d-1a3cb53fd544	user.login	user/508e20dc1144fb1dcd1d1a3cb53fd544	127.0.0.1	{}
49	2027-01-09 18:55:40.055646+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	stream.revoke_viewer	stream/c6xez28xhwb1	127.0.0.1	{"user": "508e20dc1144fb1dcd1d1a3cb53fd544", "tokens": 0}
50	2027-01-09 18:55:40.652894+00	b14c6251-9bb0-b628-28bf-3cbc853a0863	user.login	user/b14c62519bb0b62828bf3cbc853a0863	127.0.0.1	{}
51	2027-01-09 18:55:40.744063+00	b14c6251-9bb0-b628-28bf-3cbc853a0863	stream.accept_manager	stream/c6xez28xhwb1	127.0.0.1	{"user": "b14c62519bb0b62828bf3cbc853a0863"}
53	2027-01-09 18:55:42.927416+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	stream.go_live	stream/c6xez28xhwb1	127.0.0.1	{"title": null, "fields": ["rehearsal"], "visibility": null}
52	2027-01-09 18:55:40.868256+00	b14c6251-9bb0-b628-28bf-3cbc853a0863	link.create	stream/c6xez28xhwb1	127.0.0.1	{"token": "6775657374c4922b3aafa747cda9318b", "action": "play", "single_use": false, "ttl_seconds": 31625997}
54	2027-01-09 18:56:43.476919+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	recording.upload_captions	stream/c6xez28xhwb1	127.0.0.1	{"title": "Town hall", "language": "de", "recording": "2bcda16b8a08456ca730698e8437834c"}
55	2027-01-09 18:56:43.652678+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	stream.publish_replay	stream/c6xez28xhwb1	127.0.0.1	{"to_ms": 5000, "from_ms": 2000, "recording": "2bcda16b8a08456ca730698e8437834c", "published_for": "audience"}
56	2027-01-09 18:56:44.036554+00	fbc054a3-b963-77ee-27c7-b3e8d6b15163	user.login	user/fbc054a3b96377ee27c7b3e8d6b15163	127.0.0.1	{}
57	2027-01-09 18:56:47.544595+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	stream.create	stream/rn397uzm186x	127.0.0.1	{"title": "Dress rehearsal", "visibility": "public"}
58	2027-01-09 18:56:47.621371+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	stream.create	stream/7flivkynmaoi	127.0.0.1	{"title": "HEVC", "visibility": "public"}
59	2027-01-09 18:56:47.72449+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	stream.set_srt_passphrase	stream/7flivkynmaoi	127.0.0.1	{}
60	2027-01-09 18:57:17.501304+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	stream.set_retention	stream/7flivkynmaoi	127.0.0.1	{"days": 30, "max_bytes": 1000000000}
61	2027-01-09 18:57:17.696525+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	recording.keep	stream/7flivkynmaoi	127.0.0.1	{"title": "HEVC", "recording": "a52e74211db94340b8382ed54640d348"}
62	2027-01-09 18:57:18.251921+00	22dbafcc-3222-a1c6-8298-a79f12822864	token.issue	stream/7flivkynmaoi	127.0.0.1	{"token": "707265766965770bbce44a73d44a551e", "action": "play", "single_use": false, "ttl_seconds": 60}
63	2027-01-09 18:57:20.976578+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	user.login	user/5fbcbe90723dedb7fa79c5c9eafdf4af	127.0.0.1	{}
64	2027-01-09 18:57:21.116152+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.create	stream/880sqe7uudt0	127.0.0.1	{"title": "Staff only", "visibility": "private"}
65	2027-01-09 18:57:50.216509+00	22dbafcc-3222-a1c6-8298-a79f12822864	token.issue	stream/880sqe7uudt0	127.0.0.1	{"token": "7072657669657791620bcc545dbb3c95", "action": "play", "single_use": false, "ttl_seconds": 60}
66	2027-01-09 18:57:51.553085+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.publish_replay	stream/880sqe7uudt0	127.0.0.1	{"from_ms": 1000, "recording": "8290489c9cc4439bbd8a84515d128cc1", "published_for": "audience"}
67	2027-01-09 18:57:51.984841+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.update	stream/880sqe7uudt0	127.0.0.1	{"title": null, "fields": ["visibility"], "visibility": "public"}
68	2027-01-09 18:57:52.404749+00	fbc054a3-b963-77ee-27c7-b3e8d6b15163	user.login	user/fbc054a3b96377ee27c7b3e8d6b15163	127.0.0.1	{}
69	2027-01-09 18:57:53.470894+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.create	stream/y24l5x9xa7xn	127.0.0.1	{"title": "In parts", "visibility": "public"}
70	2027-01-09 18:58:23.038881+00	22dbafcc-3222-a1c6-8298-a79f12822864	token.issue	stream/y24l5x9xa7xn	127.0.0.1	{"token": "707265766965777e46a45f9c0dc91a49", "action": "play", "single_use": false, "ttl_seconds": 60}
71	2027-01-09 18:58:51.91994+00	22dbafcc-3222-a1c6-8298-a79f12822864	token.issue	stream/y24l5x9xa7xn	127.0.0.1	{"token": "70726576696577a289d057b7b93e5fb3", "action": "play", "single_use": false, "ttl_seconds": 60}
72	2027-01-09 18:59:21.600096+00	22dbafcc-3222-a1c6-8298-a79f12822864	token.issue	stream/y24l5x9xa7xn	127.0.0.1	{"token": "707265766965776a2176731ab2769bd1", "action": "play", "single_use": false, "ttl_seconds": 60}
73	2027-01-09 18:59:22.625916+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.publish_replay	stream/y24l5x9xa7xn	127.0.0.1	{"to_ms": 2000, "from_ms": 1000, "recording": "6d1e9e5a45df4c79a94a7fb00b4953b9", "published_for": "everyone", "last_recording": "571d8965cd25400f847addf89d054ea9"}
74	2027-01-09 18:59:24.856503+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.create	stream/t48nif2qx4xh	127.0.0.1	{"title": "Expired", "visibility": "public"}
75	2027-01-09 18:59:53.540509+00	22dbafcc-3222-a1c6-8298-a79f12822864	token.issue	stream/t48nif2qx4xh	127.0.0.1	{"token": "70726576696577fb4665dde8aae1989b", "action": "play", "single_use": false, "ttl_seconds": 60}
76	2027-01-09 18:59:54.128519+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.set_retention	stream/t48nif2qx4xh	127.0.0.1	{"days": 30}
77	2027-01-09 18:59:59.427393+00	\N	recording.expire	stream/t48nif2qx4xh	\N	{"title": "Expired", "reason": "age", "recording": "69cfb1ec8c3c45dba15de22fefb6a367"}
78	2027-01-09 18:59:59.734946+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.create	stream/8uofm0d8mm31	127.0.0.1	{"title": "Offered", "visibility": "private"}
79	2027-01-09 18:59:59.885984+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.add_manager	stream/8uofm0d8mm31	127.0.0.1	{"user": "b14c62519bb0b62828bf3cbc853a0863"}
80	2027-01-09 19:00:00.09412+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.create	stream/3zigr073zxlr	127.0.0.1	{"title": "Clipped", "visibility": "private"}
81	2027-01-09 19:00:29.726099+00	22dbafcc-3222-a1c6-8298-a79f12822864	token.issue	stream/3zigr073zxlr	127.0.0.1	{"token": "70726576696577b4309ca7ea92c1b718", "action": "play", "single_use": false, "ttl_seconds": 60}
82	2027-01-09 19:00:30.338028+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	clip.create	stream/3zigr073zxlr	127.0.0.1	{"id": "65786365727074448aefc6aa6e576c5d", "to": "2027-01-09T19:00:30.303942Z", "from": "2027-01-09T19:00:01.161Z", "title": "Clipped", "created_at": "2027-01-09T19:00:30.338028Z", "expires_at": "2027-01-16T19:00:30.337642Z"}
83	2027-01-09 19:00:30.390297+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.create	stream/35sswgicw9nh	127.0.0.1	{"title": "Handed over", "visibility": "private"}
84	2027-01-09 19:00:33.422917+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.update	stream/35sswgicw9nh	127.0.0.1	{"title": null, "fields": ["audience", "review_recordings"], "visibility": null}
85	2027-01-09 19:01:01.158949+00	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	stream.update	stream/35sswgicw9nh	127.0.0.1	{"title": null, "fields": ["audience"], "visibility": null}
86	2027-01-09 19:01:01.232083+00	22dbafcc-3222-a1c6-8298-a79f12822864	token.issue	stream/35sswgicw9nh	127.0.0.1	{"token": "707265766965779805e5f7324300b7bc", "action": "play", "single_use": false, "ttl_seconds": 60}
87	2027-01-09 19:01:29.492243+00	22dbafcc-3222-a1c6-8298-a79f12822864	token.issue	stream/35sswgicw9nh	127.0.0.1	{"token": "707265766965777856936bde41c81fa3", "action": "play", "single_use": false, "ttl_seconds": 60}
88	2027-01-09 19:01:29.812535+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create	stream/nakxwkddsqif	127.0.0.1	{"title": "keystone drill", "visibility": "private"}
89	2027-01-09 19:01:29.898901+00	22dbafcc-3222-a1c6-8298-a79f12822864	stream.create	stream/azmrtjgku3cn	127.0.0.1	{"title": "Stalled", "visibility": "public"}
\.
COPY public.audit_terms (term) FROM stdin;
node.enrol
node/node-0
user.make_admin
user/f02a01db3d35efc5e8283d39d28aebe3
127.0.0.1
user.register
user/22dbafcc3222a1c68298a79f12822864
user/e204facc9f5363a94c206e949648772c
user/0796dda2caa545e7193a44452e8f5b2a
user/b14c62519bb0b62828bf3cbc853a0863
user/fbc054a3b96377ee27c7b3e8d6b15163
user/508e20dc1144fb1dcd1d1a3cb53fd544
user/df72a2fb77eacf3e60906fd8604efb97
user/5fbcbe90723dedb7fa79c5c9eafdf4af
user/5ee0480f9f41796cce7963dea2f6699b
user.login
user.enable_totp
user.change_handle
user.change_profile
user.create_api_key
user.create
user/2616f1d52c1bcf150cc936a858224e7c
stream.create
stream/q1pq2x5lxeyf
stream/bq2d3hk2bi33
stream/wdg2kmffamts
stream.set_srt_passphrase
stream.create_output
stream.update
stream.create_key
user.set_quota
webhook.create
webhook/f64ef11d-86ed-459d-8248-31383a93e7a0
link.create
recording.publish
stream/82onytcxemdu
stream/jn1juz7b7o0w
stream.set_source
stream/7qszjk1v3wb7
stream.delete_source
user.update
stream/c6xez28xhwb1
stream.add_manager
stream.set_retention
stream.revoke_viewer
stream.accept_manager
stream.go_live
recording.upload_captions
stream.publish_replay
stream/rn397uzm186x
stream/7flivkynmaoi
recording.keep
token.issue
stream/880sqe7uudt0
stream/y24l5x9xa7xn
stream/t48nif2qx4xh
recording.expire
stream/8uofm0d8mm31
stream/3zigr073zxlr
clip.create
stream/35sswgicw9nh
stream/nakxwkddsqif
stream/azmrtjgku3cn
\.
COPY public.blocked_viewers (stream_id, user_id, added_at) FROM stdin;
c6xez28xhwb1	508e20dc-1144-fb1d-cd1d-1a3cb53fd544	2027-01-09 18:55:40.055646+00
\.
COPY public.broadcasts (id, stream_id, node, epoch, protocol, session_id, started_at, ended_at, reason, peak_viewers, stream_key, public, interrupted, reconnect_until, ended_epoch, backup, rehearsal) FROM stdin;
01a2fbcd-4801-70e9-9ba6-7c75915ceb16	q1pq2x5lxeyf	node-0	2	rtmp	b7ca4f01-fcb8-df0a-98d3-0cc692092a86	2027-01-09 18:54:24.260513+00	2027-01-09 18:54:46.981976+00	client_left	0	4a620b9e4991a9635be260e2a1ea21047b4ff1528427542d8df6ba62b7740205	f	f	2027-01-09 18:55:06.981976+00	2	t	f
01a2fbd0-f582-75a4-bc78-c53ef38afe0e	y24l5x9xa7xn	node-0	2	rtmp	74d4bf00-3fe2-b231-c07e-288b1fbfa2a9	2027-01-09 18:58:25.287104+00	2027-01-09 18:58:28.773624+00	client_left	0	438a0d0a91021ad29f81a9979d84caf01fff4caba5fd75ad4a526b5b5293e014	t	f	2027-01-09 18:58:48.773624+00	2	f	f
01a2fbcd-4e82-7846-af8e-73cbf561b26c	bq2d3hk2bi33	node-0	2	rtmp	e9b473c1-8690-9f73-7c91-25badaab5b1a	2027-01-09 18:54:25.935589+00	2027-01-09 18:55:07.258288+00	client_left	0	e1500f579e1da85bf132fb1542aed5eb2a200b782eb78128dbcc092043a00a99	t	f	2027-01-09 18:55:27.258288+00	2	f	f
01a2fbcd-5137-789a-be21-cb0fdfff1234	wdg2kmffamts	node-0	1	srt	77982703-376f-466e-bdb2-75dc6dbe4808	2027-01-09 18:54:26.619113+00	2027-01-09 18:54:57.62606+00	connection_lost	0	09c7dc94d39fad3e6817505f4435ab68c71f26af11b7cd9c3d40e4114c24bfb6	t	f	2027-01-09 18:55:17.62606+00	1	f	f
01a2fbce-41aa-7bbb-a34c-c95e25638b86	7qszjk1v3wb7	node-0	1	rtmp	8c0ad9b3-5733-b56d-eca9-c3699dc54c0a	2027-01-09 18:55:28.172599+00	2027-01-09 18:55:30.004279+00	kicked	0	6301d2dc16f7ec86a95a3bcb7b3256c3944617373c42a3d33e223ec307d6bc59	f	f	2027-01-09 18:55:30.004279+00	1	f	f
01a2fbd1-66d0-7287-94c8-a80318d38930	y24l5x9xa7xn	node-0	3	rtmp	32f73f57-7101-9073-2a34-857dcbe5751d	2027-01-09 18:58:54.324821+00	2027-01-09 18:58:57.672673+00	client_left	0	438a0d0a91021ad29f81a9979d84caf01fff4caba5fd75ad4a526b5b5293e014	t	f	2027-01-09 18:59:17.672673+00	3	f	f
01a2fbce-793a-750c-bfaf-64d59c9cb567	c6xez28xhwb1	node-0	1	rtmp	c7e59d54-1c51-73ad-35d1-a6fa2f253b8f	2027-01-09 18:55:42.414771+00	2027-01-09 18:55:52.165549+00	client_left	0	5a5fc6a71e5b8aa9908056264d8a42f5558b9c785210682f999b7b77159014e3	f	f	2027-01-09 18:56:12.165549+00	1	f	f
01a2fbd1-e3c2-7ef1-8d4d-d6071cbca3ba	t48nif2qx4xh	node-0	1	rtmp	f2ac98f5-4a72-ce35-c388-5c25f7ba46de	2027-01-09 18:59:26.296507+00	2027-01-09 18:59:29.770655+00	client_left	0	9a3c4df9d566cb7d293db2c808f0acf736537623c6603c28b4582c18584f2cf5	t	f	2027-01-09 18:59:49.770655+00	1	f	f
01a2fbce-fcca-7b1c-9611-7f689e9c24bb	c6xez28xhwb1	node-0	2	rtmp	8fac47c4-e0d3-1e48-6fd0-8fb0a6252db1	2027-01-09 18:56:16.074544+00	2027-01-09 18:56:19.483268+00	client_left	0	5a5fc6a71e5b8aa9908056264d8a42f5558b9c785210682f999b7b77159014e3	f	f	2027-01-09 18:56:39.483268+00	2	f	f
01a2fbcf-7b59-7f49-bdf6-6f1b8b11e9d4	7flivkynmaoi	node-0	1	srt	e5cd692f-7cc5-c1ef-8421-3d657882ff30	2027-01-09 18:56:48.476591+00	2027-01-09 18:56:53.571807+00	client_left	0	fe91a907b6f3b1ddff9f3abbaf42b102605032d779ac0dca942e79981c7c7f5e	t	f	2027-01-09 18:57:13.571807+00	1	f	f
01a2fbd0-004f-77be-b34f-231e0aa28ce1	880sqe7uudt0	node-0	1	rtmp	bad015b0-05af-54f8-9af4-d01cb6188170	2027-01-09 18:57:22.514375+00	2027-01-09 18:57:26.112542+00	client_left	0	d4be2ea92ab637574fefc1cfe70252226a83f116df3eceee429a79edb459a549	f	f	2027-01-09 18:57:46.112542+00	1	f	f
01a2fbd2-6c37-7adb-ac64-bc5c5d97290b	3zigr073zxlr	node-0	1	rtmp	d1493294-4f8f-d960-4c32-211534329ed9	2027-01-09 19:00:01.213763+00	2027-01-09 19:00:04.642693+00	client_left	0	3daec63489ef5e373376d96014c9be3fd67cb1d7d492c91d2ead3b7a988d62f4	f	f	2027-01-09 19:00:24.642693+00	1	f	f
01a2fbd0-7e13-7feb-a23d-286c284fd956	y24l5x9xa7xn	node-0	1	rtmp	15e38291-95f0-a3af-0da7-8738d314a8bf	2027-01-09 18:57:54.711549+00	2027-01-09 18:57:58.116842+00	client_left	0	438a0d0a91021ad29f81a9979d84caf01fff4caba5fd75ad4a526b5b5293e014	t	f	2027-01-09 18:58:18.116842+00	1	f	f
01a2fbd2-e13d-7b79-8745-e26b9658a8f6	35sswgicw9nh	node-0	1	rtmp	fa87a786-d047-f2f7-77b9-0cf34836ac31	2027-01-09 19:00:31.171151+00	2027-01-09 19:00:36.653922+00	client_left	0	2de90a6ec683ef84a53ac33dd897e807d4bd4b6463942739e9835a1ee69083a5	f	f	2027-01-09 19:00:56.653922+00	1	f	f
01a2fbd3-58e1-7a18-8e71-93c5c2b3f051	35sswgicw9nh	node-0	2	rtmp	942006b0-22d6-1e02-e79d-c814850e3fea	2027-01-09 19:01:01.793907+00	2027-01-09 19:01:04.930137+00	client_left	0	2de90a6ec683ef84a53ac33dd897e807d4bd4b6463942739e9835a1ee69083a5	f	f	2027-01-09 19:01:24.930137+00	2	f	f
01a2fbd3-c892-735b-b4a1-51f595db5d43	azmrtjgku3cn	node-0	1	rtmp	12439d28-23e1-411a-214b-93f59c3d9fef	2027-01-09 19:01:30.388665+00	2027-01-09 19:01:33.718753+00	client_left	0	72652bf55535d58738cb783231b3f6350efcc29bbb2b63e49c4470e327b0c05c	t	f	2027-01-09 19:01:53.718753+00	1	f	f
\.
COPY public.claims (stream_id, epoch, state, session_id, node, service, client_id, edge, protocol, client_ip, credential_kind, credential, broadcast_id, reserved_until, since, backup_session, silent_session, silent_since, ending_epoch) FROM stdin;
q1pq2x5lxeyf	2	free	b7ca4f01-fcb8-df0a-98d3-0cc692092a86	node-0	86453b47	03x3m620	edge-qkdqqoaf	rtmp	127.0.0.1	stream_key	4a620b9e4991a9635be260e2a1ea21047b4ff1528427542d8df6ba62b7740205	\N	\N	2027-01-09 18:54:46.981976+00	b7ca4f01-fcb8-df0a-98d3-0cc692092a86	\N	\N	2
c6xez28xhwb1	2	free	8fac47c4-e0d3-1e48-6fd0-8fb0a6252db1	node-0	86453b47	h30y0r88	edge-qkdqqoaf	rtmp	127.0.0.1	stream_key	5a5fc6a71e5b8aa9908056264d8a42f5558b9c785210682f999b7b77159014e3	\N	\N	2027-01-09 18:56:19.483268+00	\N	\N	\N	2
wdg2kmffamts	1	free	77982703-376f-466e-bdb2-75dc6dbe4808	node-0	86453b47	14g253n3	edge-qkdqqoaf	srt	127.0.0.1	stream_key	09c7dc94d39fad3e6817505f4435ab68c71f26af11b7cd9c3d40e4114c24bfb6	\N	\N	2027-01-09 18:54:57.62606+00	\N	77982703-376f-466e-bdb2-75dc6dbe4808	2027-01-09 18:54:47.360566+00	1
7flivkynmaoi	1	free	e5cd692f-7cc5-c1ef-8421-3d657882ff30	node-0	86453b47	01007s7u	edge-qkdqqoaf	srt	127.0.0.1	stream_key	fe91a907b6f3b1ddff9f3abbaf42b102605032d779ac0dca942e79981c7c7f5e	\N	\N	2027-01-09 18:56:53.571807+00	\N	\N	\N	1
bq2d3hk2bi33	2	free	e9b473c1-8690-9f73-7c91-25badaab5b1a	node-0	86453b47	400130u6	edge-qkdqqoaf	rtmp	127.0.0.1	stream_key	e1500f579e1da85bf132fb1542aed5eb2a200b782eb78128dbcc092043a00a99	\N	\N	2027-01-09 18:55:07.258288+00	\N	e9b473c1-8690-9f73-7c91-25badaab5b1a	2027-01-09 18:54:59.254015+00	2
7qszjk1v3wb7	1	free	\N	node-0	86453b47	p198b243	edge-qkdqqoaf	rtmp	0.0.0.0	stream_key	6301d2dc16f7ec86a95a3bcb7b3256c3944617373c42a3d33e223ec307d6bc59	\N	\N	2027-01-09 18:55:30.004279+00	\N	\N	\N	\N
t48nif2qx4xh	1	free	f2ac98f5-4a72-ce35-c388-5c25f7ba46de	node-0	86453b47	526wb48m	edge-qkdqqoaf	rtmp	127.0.0.1	stream_key	9a3c4df9d566cb7d293db2c808f0acf736537623c6603c28b4582c18584f2cf5	\N	\N	2027-01-09 18:59:29.770655+00	\N	\N	\N	1
880sqe7uudt0	1	free	bad015b0-05af-54f8-9af4-d01cb6188170	node-0	86453b47	91u39kpo	edge-qkdqqoaf	rtmp	127.0.0.1	stream_key	d4be2ea92ab637574fefc1cfe70252226a83f116df3eceee429a79edb459a549	\N	\N	2027-01-09 18:57:26.112542+00	\N	\N	\N	1
y24l5x9xa7xn	3	free	32f73f57-7101-9073-2a34-857dcbe5751d	node-0	86453b47	76m4v933	edge-qkdqqoaf	rtmp	127.0.0.1	stream_key	438a0d0a91021ad29f81a9979d84caf01fff4caba5fd75ad4a526b5b5293e014	\N	\N	2027-01-09 18:58:57.672673+00	\N	\N	\N	3
3zigr073zxlr	1	free	d1493294-4f8f-d960-4c32-211534329ed9	node-0	86453b47	65753k42	edge-qkdqqoaf	rtmp	127.0.0.1	stream_key	3daec63489ef5e373376d96014c9be3fd67cb1d7d492c91d2ead3b7a988d62f4	\N	\N	2027-01-09 19:00:04.642693+00	\N	\N	\N	1
35sswgicw9nh	2	free	942006b0-22d6-1e02-e79d-c814850e3fea	node-0	86453b47	646b1h02	edge-qkdqqoaf	rtmp	127.0.0.1	stream_key	2de90a6ec683ef84a53ac33dd897e807d4bd4b6463942739e9835a1ee69083a5	\N	\N	2027-01-09 19:01:04.930137+00	\N	\N	\N	2
azmrtjgku3cn	1	free	12439d28-23e1-411a-214b-93f59c3d9fef	node-0	86453b47	571x6o26	edge-qkdqqoaf	rtmp	127.0.0.1	stream_key	72652bf55535d58738cb783231b3f6350efcc29bbb2b63e49c4470e327b0c05c	\N	\N	2027-01-09 19:01:33.718753+00	\N	\N	\N	1
\.
COPY public.clips (id, stream_id, made_by, code_hash, title, starts_at, ends_at, created_at, expires_at) FROM stdin;
65786365-7270-7444-8aef-c6aa6e576c5d	3zigr073zxlr	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	a147e61f4c6be8f052ca600a5303604fcf6df8e9a249461c0e8b45c94eb88094	Clipped	2027-01-09 19:00:01.161+00	2027-01-09 19:00:30.303942+00	2027-01-09 19:00:30.338028+00	2027-01-16 19:00:30.337642+00
\.
COPY public.deliveries (webhook_id, event, state, tries, since, next_at, tried_at, status, error) FROM stdin;
f64ef11d-86ed-459d-8248-31383a93e7a0	2	delivered	1	2027-01-09 18:54:24.260513+00	2027-01-09 18:54:27.039406+00	2027-01-09 18:54:25.039406+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	42	delivered	1	2027-01-09 19:00:29.116531+00	2027-01-09 19:00:31.419894+00	2027-01-09 19:00:29.419894+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	27	delivered	1	2027-01-09 18:57:49.15571+00	2027-01-09 18:57:51.862164+00	2027-01-09 18:57:49.862164+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	3	delivered	1	2027-01-09 18:54:25.935589+00	2027-01-09 18:54:28.248495+00	2027-01-09 18:54:26.248495+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	4	delivered	1	2027-01-09 18:54:26.619113+00	2027-01-09 18:54:29.244386+00	2027-01-09 18:54:27.244386+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	43	delivered	1	2027-01-09 19:00:31.171151+00	2027-01-09 19:00:33.450211+00	2027-01-09 19:00:31.450211+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	5	delivered	1	2027-01-09 18:54:29.561872+00	2027-01-09 18:54:32.180616+00	2027-01-09 18:54:30.180616+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	28	delivered	1	2027-01-09 18:57:54.711549+00	2027-01-09 18:57:56.987426+00	2027-01-09 18:57:54.987426+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	6	delivered	1	2027-01-09 18:54:29.753611+00	2027-01-09 18:54:32.245773+00	2027-01-09 18:54:30.245773+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	44	delivered	1	2027-01-09 19:00:36.653922+00	2027-01-09 19:00:39.503892+00	2027-01-09 19:00:37.503892+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	7	delivered	1	2027-01-09 18:54:32.024306+00	2027-01-09 18:54:34.604631+00	2027-01-09 18:54:32.604631+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	45	delivered	1	2027-01-09 19:01:01.103419+00	2027-01-09 19:01:03.46265+00	2027-01-09 19:01:01.46265+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	8	delivered	1	2027-01-09 18:54:39.228178+00	2027-01-09 18:54:41.37651+00	2027-01-09 18:54:39.37651+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	29	delivered	1	2027-01-09 18:57:58.116842+00	2027-01-09 18:58:00.943504+00	2027-01-09 18:57:58.943504+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	9	delivered	1	2027-01-09 18:54:45.195799+00	2027-01-09 18:54:47.451647+00	2027-01-09 18:54:45.451647+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	46	delivered	1	2027-01-09 19:01:01.793907+00	2027-01-09 19:01:04.461897+00	2027-01-09 19:01:02.461897+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	10	delivered	1	2027-01-09 18:54:46.981976+00	2027-01-09 18:54:49.452556+00	2027-01-09 18:54:47.452556+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	11	delivered	1	2027-01-09 18:55:07.258288+00	2027-01-09 18:55:09.848003+00	2027-01-09 18:55:07.848003+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	47	delivered	1	2027-01-09 19:01:04.930137+00	2027-01-09 19:01:07.467246+00	2027-01-09 19:01:05.467246+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	30	delivered	1	2027-01-09 18:58:21.391222+00	2027-01-09 18:58:24.543815+00	2027-01-09 18:58:22.543815+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	12	delivered	1	2027-01-09 18:55:17.882919+00	2027-01-09 18:55:20.925318+00	2027-01-09 18:55:18.925318+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	13	delivered	1	2027-01-09 18:55:28.172599+00	2027-01-09 18:55:31.123883+00	2027-01-09 18:55:29.123883+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	48	delivered	1	2027-01-09 19:01:29.094343+00	2027-01-09 19:01:31.474756+00	2027-01-09 19:01:29.474756+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	14	delivered	1	2027-01-09 18:55:30.004279+00	2027-01-09 18:55:32.256367+00	2027-01-09 18:55:30.256367+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	31	delivered	1	2027-01-09 18:58:25.287104+00	2027-01-09 18:58:27.994126+00	2027-01-09 18:58:25.994126+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	15	delivered	1	2027-01-09 18:55:35.197452+00	2027-01-09 18:55:38.198558+00	2027-01-09 18:55:36.198558+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	49	delivered	1	2027-01-09 19:01:30.388665+00	2027-01-09 19:01:32.477062+00	2027-01-09 19:01:30.477062+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	16	delivered	1	2027-01-09 18:55:42.414771+00	2027-01-09 18:55:45.341499+00	2027-01-09 18:55:43.341499+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	50	delivered	1	2027-01-09 19:01:33.718753+00	2027-01-09 19:01:36.481789+00	2027-01-09 19:01:34.481789+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	17	delivered	1	2027-01-09 18:55:52.165549+00	2027-01-09 18:55:54.372518+00	2027-01-09 18:55:52.372518+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	32	delivered	1	2027-01-09 18:58:28.773624+00	2027-01-09 18:58:31.029616+00	2027-01-09 18:58:29.029616+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	18	delivered	1	2027-01-09 18:56:15.129035+00	2027-01-09 18:56:17.456545+00	2027-01-09 18:56:15.456545+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	19	delivered	1	2027-01-09 18:56:16.074544+00	2027-01-09 18:56:18.418031+00	2027-01-09 18:56:16.418031+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	20	delivered	1	2027-01-09 18:56:19.483268+00	2027-01-09 18:56:22.407384+00	2027-01-09 18:56:20.407384+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	33	delivered	1	2027-01-09 18:58:51.250086+00	2027-01-09 18:58:54.176385+00	2027-01-09 18:58:52.176385+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	21	delivered	1	2027-01-09 18:56:43.145711+00	2027-01-09 18:56:45.583075+00	2027-01-09 18:56:43.583075+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	22	delivered	1	2027-01-09 18:56:48.476591+00	2027-01-09 18:56:50.625804+00	2027-01-09 18:56:48.625804+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	23	delivered	1	2027-01-09 18:56:53.571807+00	2027-01-09 18:56:55.625588+00	2027-01-09 18:56:53.625588+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	34	delivered	1	2027-01-09 18:58:54.324821+00	2027-01-09 18:58:57.082728+00	2027-01-09 18:58:55.082728+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	24	delivered	1	2027-01-09 18:57:17.133016+00	2027-01-09 18:57:19.701087+00	2027-01-09 18:57:17.701087+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	25	delivered	1	2027-01-09 18:57:22.514375+00	2027-01-09 18:57:24.740642+00	2027-01-09 18:57:22.740642+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	26	delivered	1	2027-01-09 18:57:26.112542+00	2027-01-09 18:57:28.741966+00	2027-01-09 18:57:26.741966+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	35	delivered	1	2027-01-09 18:58:57.672673+00	2027-01-09 18:59:00.119766+00	2027-01-09 18:58:58.119766+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	36	delivered	1	2027-01-09 18:59:21.176556+00	2027-01-09 18:59:23.242736+00	2027-01-09 18:59:21.242736+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	37	delivered	1	2027-01-09 18:59:26.296507+00	2027-01-09 18:59:29.233293+00	2027-01-09 18:59:27.233293+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	38	delivered	1	2027-01-09 18:59:29.770655+00	2027-01-09 18:59:32.333894+00	2027-01-09 18:59:30.333894+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	39	delivered	1	2027-01-09 18:59:53.112666+00	2027-01-09 18:59:55.359541+00	2027-01-09 18:59:53.359541+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	40	delivered	1	2027-01-09 19:00:01.213763+00	2027-01-09 19:00:03.379768+00	2027-01-09 19:00:01.379768+00	204	\N
f64ef11d-86ed-459d-8248-31383a93e7a0	41	delivered	1	2027-01-09 19:00:04.642693+00	2027-01-09 19:00:07.404984+00	2027-01-09 19:00:05.404984+00	204	\N
\.
COPY public.downloads (token, credential, requested_at, made_by, requested_with, streams) FROM stdin;
ffd3b45d-23a0-4fb8-afe2-187c979a3ad5	85a8e3d1-06de-1395-a575-b042496cefca	2027-01-09 18:56:44.533565+00	0796dda2-caa5-45e7-193a-44452e8f5b2a	85a8e3d1-06de-1395-a575-b042496cefca	{c6xez28xhwb1}
\.
COPY public.drills (stream_id) FROM stdin;
nakxwkddsqif
\.
COPY public.events (seq, id, at, type, subject, data, owner_id) FROM stdin;
1	85dbbbf2-1ee3-4291-a043-7a8a55a685df	2027-01-09 18:54:09.905675+00	node.up	node/node-0	{"node": "node-0"}	\N
2	59d3136a-7ed0-4f87-93e4-6e4988dec26d	2027-01-09 18:54:24.260513+00	stream.live	stream/q1pq2x5lxeyf	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "Évening show", "stream": "q1pq2x5lxeyf", "metadata": {"room": "7"}, "protocol": "rtmp", "broadcast": "01a2fbcd480170e99ba67c75915ceb16", "started_at": "2027-01-09T18:54:24.260513Z", "description": "Live from Zürich"}	22dbafcc-3222-a1c6-8298-a79f12822864
3	35b25854-99db-4aad-ab81-40b9127cb62e	2027-01-09 18:54:25.935589+00	stream.live	stream/bq2d3hk2bi33	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "RTMP copy", "stream": "bq2d3hk2bi33", "protocol": "rtmp", "broadcast": "01a2fbcd4e827846af8e73cbf561b26c", "started_at": "2027-01-09T18:54:25.935589Z"}	22dbafcc-3222-a1c6-8298-a79f12822864
4	c94ed163-3124-4e07-87ba-f2ce8b6ef805	2027-01-09 18:54:26.619113+00	stream.live	stream/wdg2kmffamts	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "SRT copy", "stream": "wdg2kmffamts", "protocol": "srt", "broadcast": "01a2fbcd5137789abe21cb0fdfff1234", "started_at": "2027-01-09T18:54:26.619113Z"}	22dbafcc-3222-a1c6-8298-a79f12822864
5	f2db6c59-cf59-4e2e-b0f1-85fe1dbba353	2027-01-09 18:54:29.561872+00	session.started	session/f8e5cf327b1f22abaae7633ae01b7dce	{"stream": "q1pq2x5lxeyf", "session": "f8e5cf327b1f22abaae7633ae01b7dce", "metadata": {"room": "7"}, "protocol": "rtmp", "started_at": "2027-01-09T18:54:27.524000Z"}	22dbafcc-3222-a1c6-8298-a79f12822864
6	58b713dd-011a-4a08-83b9-163f12a44b52	2027-01-09 18:54:29.753611+00	session.ended	session/f8e5cf327b1f22abaae7633ae01b7dce	{"bytes": 11545, "reason": "client_left", "stream": "q1pq2x5lxeyf", "session": "f8e5cf327b1f22abaae7633ae01b7dce", "ended_at": "2027-01-09T18:54:29.228000Z", "metadata": {"room": "7"}, "protocol": "rtmp", "started_at": "2027-01-09T18:54:27.524000Z"}	22dbafcc-3222-a1c6-8298-a79f12822864
7	bbf8b073-7322-47dc-8d3f-24c303f9c07b	2027-01-09 18:54:32.024306+00	stream.encoder_changed	stream/q1pq2x5lxeyf	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "Évening show", "reason": "client_left", "stream": "q1pq2x5lxeyf", "metadata": {"room": "7"}, "protocol": "rtmp", "broadcast": "01a2fbcd480170e99ba67c75915ceb16", "description": "Live from Zürich", "active_encoder": "backup"}	22dbafcc-3222-a1c6-8298-a79f12822864
8	c04b5158-5a11-41c4-b060-267720fcfbf3	2027-01-09 18:54:39.228178+00	recording.ready	stream/q1pq2x5lxeyf	{"gaps": 0, "bytes": 54871, "title": "Évening show", "stream": "q1pq2x5lxeyf", "metadata": {"room": "7"}, "recording": "4da5a4f7b2f14635ac535d7080c22d6f", "started_at": "2027-01-09T18:54:24.260513Z", "duration_ms": 9920}	22dbafcc-3222-a1c6-8298-a79f12822864
9	7307a8db-ecd1-4e55-b7a9-f0835c62658d	2027-01-09 18:54:45.195799+00	recording.ready	stream/q1pq2x5lxeyf	{"gaps": 0, "bytes": 47110, "title": "Évening show", "stream": "q1pq2x5lxeyf", "metadata": {"room": "7"}, "recording": "a76e56ad5c6b4a0184c3afb8829eb7cd", "started_at": "2027-01-09T18:54:39.741920Z", "duration_ms": 8392}	22dbafcc-3222-a1c6-8298-a79f12822864
10	45d78cdd-61ec-4784-9ae5-d271aaf25a6d	2027-01-09 18:54:46.981976+00	stream.ended	stream/q1pq2x5lxeyf	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "Évening show", "reason": "client_left", "stream": "q1pq2x5lxeyf", "ended_at": "2027-01-09T18:54:46.981976Z", "metadata": {"room": "7"}, "protocol": "rtmp", "broadcast": "01a2fbcd480170e99ba67c75915ceb16", "started_at": "2027-01-09T18:54:24.260513Z", "description": "Live from Zürich", "peak_viewers": 0}	22dbafcc-3222-a1c6-8298-a79f12822864
11	4ae33827-df6e-41d6-8497-83987370a859	2027-01-09 18:55:07.258288+00	stream.ended	stream/bq2d3hk2bi33	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "RTMP copy", "reason": "client_left", "stream": "bq2d3hk2bi33", "ended_at": "2027-01-09T18:55:07.258288Z", "protocol": "rtmp", "broadcast": "01a2fbcd4e827846af8e73cbf561b26c", "started_at": "2027-01-09T18:54:25.935589Z", "peak_viewers": 0}	22dbafcc-3222-a1c6-8298-a79f12822864
12	880687c1-0149-4bc3-ac1e-b9cc6a0e69bf	2027-01-09 18:55:17.882919+00	stream.ended	stream/wdg2kmffamts	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "SRT copy", "reason": "connection_lost", "stream": "wdg2kmffamts", "ended_at": "2027-01-09T18:54:57.626060Z", "protocol": "srt", "broadcast": "01a2fbcd5137789abe21cb0fdfff1234", "started_at": "2027-01-09T18:54:26.619113Z", "peak_viewers": 0}	22dbafcc-3222-a1c6-8298-a79f12822864
13	70182c16-7fad-4b7a-816a-971d1b75a6f5	2027-01-09 18:55:28.172599+00	stream.live	stream/7qszjk1v3wb7	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "Encore", "stream": "7qszjk1v3wb7", "protocol": "rtmp", "broadcast": "01a2fbce41aa7bbba34cc95e25638b86", "started_at": "2027-01-09T18:55:28.172599Z"}	22dbafcc-3222-a1c6-8298-a79f12822864
14	962d5120-a444-4447-b689-b0cf8d691cb9	2027-01-09 18:55:30.004279+00	stream.ended	stream/7qszjk1v3wb7	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "Encore", "reason": "kicked", "stream": "7qszjk1v3wb7", "ended_at": "2027-01-09T18:55:30.004279Z", "protocol": "rtmp", "broadcast": "01a2fbce41aa7bbba34cc95e25638b86", "started_at": "2027-01-09T18:55:28.172599Z", "peak_viewers": 0}	22dbafcc-3222-a1c6-8298-a79f12822864
15	21d78e90-4cbe-4db9-9970-4fba34ce9284	2027-01-09 18:55:35.197452+00	recording.ready	stream/7qszjk1v3wb7	{"gaps": 0, "bytes": 15864, "title": "Encore", "stream": "7qszjk1v3wb7", "recording": "fd65c634300440369254de015185314c", "started_at": "2027-01-09T18:55:28.172599Z", "duration_ms": 2540}	22dbafcc-3222-a1c6-8298-a79f12822864
16	f5fc2921-0b9b-4f72-8523-c4d806e58807	2027-01-09 18:55:42.414771+00	stream.live	stream/c6xez28xhwb1	{"owner": "0796dda2caa545e7193a44452e8f5b2a", "title": "Town hall", "stream": "c6xez28xhwb1", "protocol": "rtmp", "broadcast": "01a2fbce793a750cbfaf64d59c9cb567", "started_at": "2027-01-09T18:55:42.414771Z"}	0796dda2-caa5-45e7-193a-44452e8f5b2a
17	e62617df-c4a4-4412-ab79-78393760245d	2027-01-09 18:55:52.165549+00	stream.ended	stream/c6xez28xhwb1	{"owner": "0796dda2caa545e7193a44452e8f5b2a", "title": "Town hall", "reason": "client_left", "stream": "c6xez28xhwb1", "ended_at": "2027-01-09T18:55:52.165549Z", "protocol": "rtmp", "broadcast": "01a2fbce793a750cbfaf64d59c9cb567", "started_at": "2027-01-09T18:55:42.414771Z", "peak_viewers": 0}	0796dda2-caa5-45e7-193a-44452e8f5b2a
18	e7a4cbcd-bd2d-4795-8368-86d6e7cc7838	2027-01-09 18:56:15.129035+00	recording.ready	stream/c6xez28xhwb1	{"gaps": 0, "bytes": 35726, "title": "Town hall", "stream": "c6xez28xhwb1", "recording": "2bcda16b8a08456ca730698e8437834c", "started_at": "2027-01-09T18:55:42.927416Z", "duration_ms": 6600}	0796dda2-caa5-45e7-193a-44452e8f5b2a
19	2742a6d7-0849-4bd8-ab3b-afc99af99d2b	2027-01-09 18:56:16.074544+00	stream.live	stream/c6xez28xhwb1	{"owner": "0796dda2caa545e7193a44452e8f5b2a", "title": "Town hall", "stream": "c6xez28xhwb1", "protocol": "rtmp", "broadcast": "01a2fbcefcca7b1c96117f689e9c24bb", "started_at": "2027-01-09T18:56:16.074544Z"}	0796dda2-caa5-45e7-193a-44452e8f5b2a
20	502e7665-8df1-49c7-ac45-bb54dd57830c	2027-01-09 18:56:19.483268+00	stream.ended	stream/c6xez28xhwb1	{"owner": "0796dda2caa545e7193a44452e8f5b2a", "title": "Town hall", "reason": "client_left", "stream": "c6xez28xhwb1", "ended_at": "2027-01-09T18:56:19.483268Z", "protocol": "rtmp", "broadcast": "01a2fbcefcca7b1c96117f689e9c24bb", "started_at": "2027-01-09T18:56:16.074544Z", "peak_viewers": 0}	0796dda2-caa5-45e7-193a-44452e8f5b2a
21	5fd0c2c6-5fa1-43a9-9913-556bba7e55ce	2027-01-09 18:56:43.145711+00	recording.ready	stream/c6xez28xhwb1	{"gaps": 0, "bytes": 19224, "title": "Town hall", "stream": "c6xez28xhwb1", "recording": "ee993b3e98c6482eb45ed87724f1aa4a", "started_at": "2027-01-09T18:56:16.074544Z", "duration_ms": 3456}	0796dda2-caa5-45e7-193a-44452e8f5b2a
22	c88e6ca1-9cda-47c2-a975-968649f951eb	2027-01-09 18:56:48.476591+00	stream.live	stream/7flivkynmaoi	{"owner": "0796dda2caa545e7193a44452e8f5b2a", "title": "HEVC", "stream": "7flivkynmaoi", "protocol": "srt", "broadcast": "01a2fbcf7b597f49bdf66f1b8b11e9d4", "started_at": "2027-01-09T18:56:48.476591Z"}	0796dda2-caa5-45e7-193a-44452e8f5b2a
23	fe72dc89-9efe-40ad-bf23-aad88311ea9a	2027-01-09 18:56:53.571807+00	stream.ended	stream/7flivkynmaoi	{"owner": "0796dda2caa545e7193a44452e8f5b2a", "title": "HEVC", "reason": "client_left", "stream": "7flivkynmaoi", "ended_at": "2027-01-09T18:56:53.571807Z", "protocol": "srt", "broadcast": "01a2fbcf7b597f49bdf66f1b8b11e9d4", "started_at": "2027-01-09T18:56:48.476591Z", "peak_viewers": 0}	0796dda2-caa5-45e7-193a-44452e8f5b2a
26	d2e07121-7459-4d7e-97c2-9dcb7ae60fc0	2027-01-09 18:57:26.112542+00	stream.ended	stream/880sqe7uudt0	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "Staff only", "reason": "client_left", "stream": "880sqe7uudt0", "ended_at": "2027-01-09T18:57:26.112542Z", "protocol": "rtmp", "broadcast": "01a2fbd0004f77beb34f231e0aa28ce1", "started_at": "2027-01-09T18:57:22.514375Z", "peak_viewers": 0}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
41	e939a4b7-331a-4ae7-a958-f4b0e45110b9	2027-01-09 19:00:04.642693+00	stream.ended	stream/3zigr073zxlr	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "Clipped", "reason": "client_left", "stream": "3zigr073zxlr", "ended_at": "2027-01-09T19:00:04.642693Z", "protocol": "rtmp", "broadcast": "01a2fbd26c377adbac64bc5c5d97290b", "started_at": "2027-01-09T19:00:01.213763Z", "peak_viewers": 0}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
43	00235375-3eb9-4697-b00d-7b0fc92e73b3	2027-01-09 19:00:31.171151+00	stream.live	stream/35sswgicw9nh	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "Handed over", "stream": "35sswgicw9nh", "protocol": "rtmp", "broadcast": "01a2fbd2e13d7b798745e26b9658a8f6", "started_at": "2027-01-09T19:00:31.171151Z"}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
24	079ab092-b8bf-4f60-bae9-e25764d1ee57	2027-01-09 18:57:17.133016+00	recording.ready	stream/7flivkynmaoi	{"gaps": 0, "bytes": 23754, "title": "HEVC", "stream": "7flivkynmaoi", "recording": "a52e74211db94340b8382ed54640d348", "started_at": "2027-01-09T18:56:48.476591Z", "duration_ms": 4608}	0796dda2-caa5-45e7-193a-44452e8f5b2a
25	ce89308e-c5f9-4d04-9de0-74994991f6fb	2027-01-09 18:57:22.514375+00	stream.live	stream/880sqe7uudt0	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "Staff only", "stream": "880sqe7uudt0", "protocol": "rtmp", "broadcast": "01a2fbd0004f77beb34f231e0aa28ce1", "started_at": "2027-01-09T18:57:22.514375Z"}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
27	2c24a9ec-594e-433e-89d8-c76494cac6d3	2027-01-09 18:57:49.15571+00	recording.ready	stream/880sqe7uudt0	{"gaps": 0, "bytes": 20248, "title": "Staff only", "stream": "880sqe7uudt0", "recording": "8290489c9cc4439bbd8a84515d128cc1", "started_at": "2027-01-09T18:57:22.514375Z", "duration_ms": 3712}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
32	3435957f-11c5-4e9c-aa57-06c0b0143f20	2027-01-09 18:58:28.773624+00	stream.ended	stream/y24l5x9xa7xn	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "In parts", "reason": "client_left", "stream": "y24l5x9xa7xn", "ended_at": "2027-01-09T18:58:28.773624Z", "protocol": "rtmp", "broadcast": "01a2fbd0f58275a4bc78c53ef38afe0e", "started_at": "2027-01-09T18:58:25.287104Z", "peak_viewers": 0}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
34	4d08e2cd-6f9f-4f48-a004-30045240e007	2027-01-09 18:58:54.324821+00	stream.live	stream/y24l5x9xa7xn	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "In parts", "stream": "y24l5x9xa7xn", "protocol": "rtmp", "broadcast": "01a2fbd166d0728794c8a80318d38930", "started_at": "2027-01-09T18:58:54.324821Z"}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
39	7d3f2ca6-31a0-48f2-829f-5bfe153fe078	2027-01-09 18:59:53.112666+00	recording.ready	stream/t48nif2qx4xh	{"gaps": 0, "bytes": 20248, "title": "Expired", "stream": "t48nif2qx4xh", "recording": "69cfb1ec8c3c45dba15de22fefb6a367", "started_at": "2027-01-09T18:59:26.296507Z", "duration_ms": 3712}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
40	686c4691-f80b-4e09-9140-6d9999cb947b	2027-01-09 19:00:01.213763+00	stream.live	stream/3zigr073zxlr	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "Clipped", "stream": "3zigr073zxlr", "protocol": "rtmp", "broadcast": "01a2fbd26c377adbac64bc5c5d97290b", "started_at": "2027-01-09T19:00:01.213763Z"}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
45	c4463e2a-c4ad-4c86-baaf-cd187fc308d6	2027-01-09 19:01:01.103419+00	recording.ready	stream/35sswgicw9nh	{"gaps": 0, "bytes": 30839, "title": "Handed over", "stream": "35sswgicw9nh", "recording": "80a7f79f158e4f15afc05189d0396726", "started_at": "2027-01-09T19:00:31.171151Z", "duration_ms": 5760}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
28	85b5a9e9-094e-44d8-87d0-0acb470fc886	2027-01-09 18:57:54.711549+00	stream.live	stream/y24l5x9xa7xn	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "In parts", "stream": "y24l5x9xa7xn", "protocol": "rtmp", "broadcast": "01a2fbd07e137feba23d286c284fd956", "started_at": "2027-01-09T18:57:54.711549Z"}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
29	0d3c35e1-8ea5-4c27-ae62-bc22ae664dcb	2027-01-09 18:57:58.116842+00	stream.ended	stream/y24l5x9xa7xn	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "In parts", "reason": "client_left", "stream": "y24l5x9xa7xn", "ended_at": "2027-01-09T18:57:58.116842Z", "protocol": "rtmp", "broadcast": "01a2fbd07e137feba23d286c284fd956", "started_at": "2027-01-09T18:57:54.711549Z", "peak_viewers": 0}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
30	8eb81851-2b42-46a1-a8ee-6ccb8e2dcff7	2027-01-09 18:58:21.391222+00	recording.ready	stream/y24l5x9xa7xn	{"gaps": 0, "bytes": 19571, "title": "In parts", "stream": "y24l5x9xa7xn", "recording": "6d1e9e5a45df4c79a94a7fb00b4953b9", "started_at": "2027-01-09T18:57:54.711549Z", "duration_ms": 3584}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
31	230269fe-10de-40d0-8b91-d827d5a4a8e3	2027-01-09 18:58:25.287104+00	stream.live	stream/y24l5x9xa7xn	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "In parts", "stream": "y24l5x9xa7xn", "protocol": "rtmp", "broadcast": "01a2fbd0f58275a4bc78c53ef38afe0e", "started_at": "2027-01-09T18:58:25.287104Z"}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
33	0525c914-ca68-453d-8cee-4ef9f47a7881	2027-01-09 18:58:51.250086+00	recording.ready	stream/y24l5x9xa7xn	{"gaps": 0, "bytes": 19224, "title": "In parts", "stream": "y24l5x9xa7xn", "recording": "571d8965cd25400f847addf89d054ea9", "started_at": "2027-01-09T18:58:25.287104Z", "duration_ms": 3456}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
35	c54dfe8e-6bfe-477d-a5ab-213e407ff9c3	2027-01-09 18:58:57.672673+00	stream.ended	stream/y24l5x9xa7xn	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "In parts", "reason": "client_left", "stream": "y24l5x9xa7xn", "ended_at": "2027-01-09T18:58:57.672673Z", "protocol": "rtmp", "broadcast": "01a2fbd166d0728794c8a80318d38930", "started_at": "2027-01-09T18:58:54.324821Z", "peak_viewers": 0}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
36	fbca0574-db01-4f60-9d38-667961290a8c	2027-01-09 18:59:21.176556+00	recording.ready	stream/y24l5x9xa7xn	{"gaps": 0, "bytes": 19224, "title": "In parts", "stream": "y24l5x9xa7xn", "recording": "517c0a660371489c80bf4c6afa428ccc", "started_at": "2027-01-09T18:58:54.324821Z", "duration_ms": 3456}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
37	af9fa6f1-0780-4ef5-b035-0692f94d7b58	2027-01-09 18:59:26.296507+00	stream.live	stream/t48nif2qx4xh	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "Expired", "stream": "t48nif2qx4xh", "protocol": "rtmp", "broadcast": "01a2fbd1e3c27ef18d4dd6071cbca3ba", "started_at": "2027-01-09T18:59:26.296507Z"}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
38	c6192202-3160-4f69-a84f-b1607694f870	2027-01-09 18:59:29.770655+00	stream.ended	stream/t48nif2qx4xh	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "Expired", "reason": "client_left", "stream": "t48nif2qx4xh", "ended_at": "2027-01-09T18:59:29.770655Z", "protocol": "rtmp", "broadcast": "01a2fbd1e3c27ef18d4dd6071cbca3ba", "started_at": "2027-01-09T18:59:26.296507Z", "peak_viewers": 0}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
42	eb90ec63-ac97-4d89-b3a5-05846c2ea153	2027-01-09 19:00:29.116531+00	recording.ready	stream/3zigr073zxlr	{"gaps": 0, "bytes": 20248, "title": "Clipped", "stream": "3zigr073zxlr", "recording": "37d7c69a70d64a9b8ad36c754453bc53", "started_at": "2027-01-09T19:00:01.213763Z", "duration_ms": 3712}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
44	03452359-201e-4508-849a-f63dcb635791	2027-01-09 19:00:36.653922+00	stream.ended	stream/35sswgicw9nh	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "Handed over", "reason": "client_left", "stream": "35sswgicw9nh", "ended_at": "2027-01-09T19:00:36.653922Z", "protocol": "rtmp", "broadcast": "01a2fbd2e13d7b798745e26b9658a8f6", "started_at": "2027-01-09T19:00:31.171151Z", "peak_viewers": 0}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
46	5b365bdd-c2be-4b5c-831e-01d92e099fd0	2027-01-09 19:01:01.793907+00	stream.live	stream/35sswgicw9nh	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "Handed over", "stream": "35sswgicw9nh", "protocol": "rtmp", "broadcast": "01a2fbd358e17a188e7193c5c2b3f051", "started_at": "2027-01-09T19:01:01.793907Z"}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
47	a1dd2028-ac14-4e57-baa5-01fcb173035c	2027-01-09 19:01:04.930137+00	stream.ended	stream/35sswgicw9nh	{"owner": "5fbcbe90723dedb7fa79c5c9eafdf4af", "title": "Handed over", "reason": "client_left", "stream": "35sswgicw9nh", "ended_at": "2027-01-09T19:01:04.930137Z", "protocol": "rtmp", "broadcast": "01a2fbd358e17a188e7193c5c2b3f051", "started_at": "2027-01-09T19:01:01.793907Z", "peak_viewers": 0}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
48	9e9124af-0330-4a14-b611-cd0145c40980	2027-01-09 19:01:29.094343+00	recording.ready	stream/35sswgicw9nh	{"gaps": 0, "bytes": 19224, "title": "Handed over", "stream": "35sswgicw9nh", "recording": "44974570f54e488c884d12fd26232d4c", "started_at": "2027-01-09T19:01:01.793907Z", "duration_ms": 3456}	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
49	13126128-42f1-4c49-a97b-8ffdc0cd2bb3	2027-01-09 19:01:30.388665+00	stream.live	stream/azmrtjgku3cn	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "Stalled", "stream": "azmrtjgku3cn", "protocol": "rtmp", "broadcast": "01a2fbd3c892735bb4a151f595db5d43", "started_at": "2027-01-09T19:01:30.388665Z"}	22dbafcc-3222-a1c6-8298-a79f12822864
50	cf681850-42c4-4142-b87c-90576e348616	2027-01-09 19:01:33.718753+00	stream.ended	stream/azmrtjgku3cn	{"owner": "22dbafcc3222a1c68298a79f12822864", "title": "Stalled", "reason": "client_left", "stream": "azmrtjgku3cn", "ended_at": "2027-01-09T19:01:33.718753Z", "protocol": "rtmp", "broadcast": "01a2fbd3c892735bb4a151f595db5d43", "started_at": "2027-01-09T19:01:30.388665Z", "peak_viewers": 0}	22dbafcc-3222-a1c6-8298-a79f12822864
\.
COPY public.former_handles (handle, user_id, until) FROM stdin;
admin2	f02a01db-3d35-efc5-e828-3d39d28aebe3	2027-04-09 18:54:04.596504+00
zoe-owner	22dbafcc-3222-a1c6-8298-a79f12822864	2027-04-09 18:54:15.348117+00
\.
COPY public.installation (singleton, default_video) FROM stdin;
t	original
\.
COPY public.mail_queue (id, user_id, invitation, code_hash, code, created_at, due_at, tries, error, notice_id, recipient) FROM stdin;
c2678b74-5fee-4e7b-bcf0-73de78976087	\N	f	\N	\N	2027-01-09 19:01:40.438822+00	2027-01-09 20:01:40.438822+00	0	\N	4e729b57-9891-465c-b634-a4a2a42c18d0	member@example.org
\.
COPY public.manager_offers (stream_id, user_id, added_at) FROM stdin;
8uofm0d8mm31	b14c6251-9bb0-b628-28bf-3cbc853a0863	2027-01-09 18:59:59.885984+00
\.
COPY public.merged_views (id, view_id, bytes) FROM stdin;
729f934b-b5cc-48a1-be0d-be1fab0b799b	f8e5cf32-7b1f-22ab-aae7-633ae01b7dce	0
\.
COPY public.node_failures (stream_id, node, service, at) FROM stdin;
bq2d3hk2bi33	gone	a1b2c3d4	2027-01-09 19:01:40.38309+00
\.
COPY public.node_loads (node, streams) FROM stdin;
node-0	0
\.
COPY public.nodes (id, api, http, rtmp, srt, rtc, public, weight, zone, streams_max, clients_max, bandwidth_kbps_max, secret_hash, secret_previous_hash, secret_previous_until, cordoned_at, drain_deadline, created_at, srt_encrypted, last_event, region) FROM stdin;
node-0	\N	\N	\N	\N	\N	{}	1	\N	\N	\N	\N	c339d2fba5e4d4d4f3d671fd7e239b9566d825d6866d578ab775f3057f44bc88	\N	\N	\N	\N	2027-01-09 18:54:03.728387+00	f	node.up	\N
\.
COPY public.notices (id, stream_id, kind, subject, body, calendar, recipients, sent, created_at) FROM stdin;
4e729b57-9891-465c-b634-a4a2a42c18d0	c6xez28xhwb1	invitation	Town hall	You are invited.	\N	1	0	2027-01-09 19:01:40.426677+00
\.
COPY public.outputs (id, stream_id, name, url, stream_key, enabled, created_at, state, error, kbps, edge, lease_until, latency_ms, made_by) FROM stdin;
7168b094-6bb7-4957-8d55-51ad305c60e9	q1pq2x5lxeyf	RTMP	rtmp://127.0.0.1:1955/live	\\x830cfd82f1fce64d9557d0e5e15662c2349ef25d707516da874ad3da419f7dad3ad587b2069d0f42f482a5b47471d08178ef25737b9617dfa4087087522bbc7d60bdc4e58f1d69020e1eb66ad3be2c	t	2027-01-09 18:54:20.284802+00	connecting	\N	0	\N	2027-01-09 18:55:07.150144+00	\N	22dbafcc-3222-a1c6-8298-a79f12822864
c847519a-9319-419c-b9b5-fe04a3b4692b	q1pq2x5lxeyf	SRT	srt://127.0.0.1:10100	\\x20eeb6a1f84692badff980f7f6a634dcaebe9cb929fd2df5b2e7984c0105dca18cd7fa49c31dc301169c3a7e1cf0c3ace873e83a0a426a77e4abe598bbfce6eb4167918acfce6b726934265e63b8383bc9436f4576d7e3fdd486bb0ff731cef708046ff5e6370ba287fa9b680e6566f1	t	2027-01-09 18:54:20.092861+00	connecting	\N	0	\N	2027-01-09 18:55:07.150144+00	\N	22dbafcc-3222-a1c6-8298-a79f12822864
\.
COPY public.owed_kicks (id, node, service, client_id, reason, created_at, next_at, tries) FROM stdin;
2	gone	a1b2c3d4	e5f6g7h8	kicked	2027-01-09 19:01:40.37692+00	2027-01-09 20:01:40.37692+00	0
\.
COPY public.password_resets (user_id, hash, expires_at, self_service, requested_hash, requested_expires_at) FROM stdin;
2616f1d5-2c1b-cf15-0cc9-36a858224e7c	691a8746267311ab4432175c996b024779cd28da95fbf265cfd6866d81b625c4	2027-01-16 18:54:18.336668+00	f	\N	\N
\.
COPY public.pictures (id, user_id, stream_id, type, bytes) FROM stdin;
85633682-a4e8-4fbe-84b5-4067195daa7a	22dbafcc-3222-a1c6-8298-a79f12822864	\N	image/png	\\x89504e470d0a1a0a0000000d49484452000000800000008008020000004c5cf69c00000009704859730000000100000001004f25c4d60000015a49444154789cedce410900301004b1f5eff9a032f298420464b77d901fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc43dce4c43b23e45fee30000000049454e44ae426082
\.
COPY public.problems (key, data, started_at, seen_at, is_reported) FROM stdin;
storage_failed/edge-qkdqqoaf	{"code": "storage_failed", "detail": "recordings at edge-qkdqqoaf: the store is unavailable (segments waiting: 3)", "remedy": "check RECORDINGS_URL, the credentials and the store's free space", "subject": "edge-qkdqqoaf"}	2027-01-09 19:01:34.174519+00	2027-01-09 19:01:44.187206+00	f
\.
COPY public.reconnects (id, broadcast_id, stream_id, lost_session, lost_key, lost_at, resumed_at) FROM stdin;
01a2fbcd-6649-7860-8e4c-8b652e360191	01a2fbcd-4801-70e9-9ba6-7c75915ceb16	q1pq2x5lxeyf	1b5212da-5754-3cd7-fc85-1d19c3a0fd95	4a620b9e4991a9635be260e2a1ea21047b4ff1528427542d8df6ba62b7740205	2027-01-09 18:54:30.973986+00	2027-01-09 18:54:32.024306+00
01a2fbcd-cf10-7dc8-80a1-6a3db32c567b	01a2fbcd-4e82-7846-af8e-73cbf561b26c	bq2d3hk2bi33	4106822b-14b9-83b9-ed5c-fcaff48a2c65	e1500f579e1da85bf132fb1542aed5eb2a200b782eb78128dbcc092043a00a99	2027-01-09 18:54:57.43266+00	2027-01-09 18:54:58.892523+00
\.
COPY public.recording_batches (recording_id, batch, bytes, backlog, captured_epoch, closed, reported_at) FROM stdin;
517c0a66-0371-489c-80bf-4c6afa428ccc	1271223926	22668	0	3	t	2027-01-09 18:59:21.135684+00
44974570-f54e-488c-884d-12fd26232d4c	318319995	22668	0	2	t	2027-01-09 19:01:29.09076+00
4da5a4f7-b2f1-4635-ac53-5d7080c22d6f	4186946500	65203	0	1	t	2027-01-09 18:54:39.126135+00
a76e56ad-5c6b-4a01-84c3-afb8829eb7cd	2370144080	55146	0	1	t	2027-01-09 18:54:45.103468+00
fd65c634-3004-4036-9254-de015185314c	572280229	17012	0	1	t	2027-01-09 18:55:35.151854+00
8290489c-9cc4-439b-bd8a-84515d128cc1	1365648335	23692	0	1	t	2027-01-09 18:57:49.100266+00
69cfb1ec-8c3c-45db-a15d-e22fefb6a367	2362520473	23692	0	1	t	2027-01-09 18:59:53.094195+00
9705e771-03da-4e99-a457-59003e5970c1	1998987923	23692	3	1	f	2027-01-09 19:01:49.130047+00
2bcda16b-8a08-456c-a730-698e8437834c	2455392940	42614	0	1	t	2027-01-09 18:56:15.102023+00
6d1e9e5a-45df-4c79-a94a-7fb00b4953b9	937001514	23015	0	1	t	2027-01-09 18:58:21.109075+00
37d7c69a-70d6-4a9b-8ad3-6c754453bc53	3798690146	23692	0	1	t	2027-01-09 19:00:29.106454+00
ee993b3e-98c6-482e-b45e-d87724f1aa4a	2535357728	22668	0	2	t	2027-01-09 18:56:43.116658+00
571d8965-cd25-400f-847a-ddf89d054ea9	2348708948	22668	0	2	t	2027-01-09 18:58:51.165042+00
a52e7421-1db9-4340-b838-2ed54640d348	2418609736	28606	0	1	t	2027-01-09 18:57:17.112492+00
80a7f79f-158e-4f15-afc0-5189d0396726	480063896	36579	0	1	t	2027-01-09 19:01:01.098624+00
\.
COPY public.recording_captions (recording_id, language, captions) FROM stdin;
2bcda16b-8a08-456c-a730-698e8437834c	de	[{"text": "Vor dem Anfang", "end_ms": 1000, "start_ms": 200}, {"text": "Grüezi mitenand", "end_ms": 4000, "start_ms": 3000}]
\.
COPY public.recording_checks (recording_id, session_id, checked_ms, audio_ms, video_ms, segment_ms, closed, only_copy, reported_at) FROM stdin;
8290489c-9cc4-439b-bd8a-84515d128cc1	bad015b0-05af-54f8-9af4-d01cb6188170	1799521048216	1799521046024	1799521045972	1799521045640	t	t	2027-01-09 18:57:29.143283+00
4da5a4f7-b2f1-4635-ac53-5d7080c22d6f	1b5212da-5754-3cd7-fc85-1d19c3a0fd95	1799520872769	1799520870723	1799520870689	1799520870698	t	t	2027-01-09 18:54:32.973921+00
6d1e9e5a-45df-4c79-a94a-7fb00b4953b9	15e38291-95f0-a3af-0da7-8738d314a8bf	1799521080221	1799521078032	1799521077897	1799521077905	t	t	2027-01-09 18:58:01.113225+00
4da5a4f7-b2f1-4635-ac53-5d7080c22d6f	b7ca4f01-fcb8-df0a-98d3-0cc692092a86	1799520875814	1799520875814	1799520875591	1799520874860	t	t	2027-01-09 18:54:37.208021+00
a76e56ad-5c6b-4a01-84c3-afb8829eb7cd	b7ca4f01-fcb8-df0a-98d3-0cc692092a86	1799520881782	1799520881782	1799520881604	1799520878860	t	t	2027-01-09 18:54:43.150177+00
fd65c634-3004-4036-9254-de015185314c	8c0ad9b3-5733-b56d-eca9-c3699dc54c0a	1799520931214	1799520930151	1799520930014	1799520929150	t	t	2027-01-09 18:55:33.174282+00
571d8965-cd25-400f-847a-ddf89d054ea9	74d4bf00-3fe2-b231-c07e-288b1fbfa2a9	1799521110721	1799521108621	1799521108401	1799521108409	t	t	2027-01-09 18:58:31.137623+00
2bcda16b-8a08-456c-a730-698e8437834c	c7e59d54-1c51-73ad-35d1-a6fa2f253b8f	1799520954215	1799520952099	1799520951970	1799520951798	t	t	2027-01-09 18:55:55.181702+00
517c0a66-0371-489c-80bf-4c6afa428ccc	32f73f57-7101-9073-2a34-857dcbe5751d	1799521139719	1799521137590	1799521137546	1799521137575	t	t	2027-01-09 18:59:01.160876+00
ee993b3e-98c6-482e-b45e-d87724f1aa4a	8fac47c4-e0d3-1e48-6fd0-8fb0a6252db1	1799520981720	1799520979411	1799520979229	1799520979221	t	t	2027-01-09 18:56:23.18265+00
a52e7421-1db9-4340-b838-2ed54640d348	e5cd692f-7cc5-c1ef-8421-3d657882ff30	1799521015717	1799521012888	1799521012877	1799521013283	t	t	2027-01-09 18:56:57.174725+00
69cfb1ec-8c3c-45db-a15d-e22fefb6a367	f2ac98f5-4a72-ce35-c388-5c25f7ba46de	1799521171721	1799521169715	1799521169616	1799521169439	t	t	2027-01-09 18:59:33.143106+00
37d7c69a-70d6-4a9b-8ad3-6c754453bc53	d1493294-4f8f-d960-4c32-211534329ed9	1799521206714	1799521204568	1799521204496	1799521204289	t	t	2027-01-09 19:00:07.145619+00
80a7f79f-158e-4f15-afc0-5189d0396726	fa87a786-d047-f2f7-77b9-0cf34836ac31	1799521238746	1799521236566	1799521236565	1799521236241	t	t	2027-01-09 19:00:39.146832+00
44974570-f54e-488c-884d-12fd26232d4c	942006b0-22d6-1e02-e79d-c814850e3fea	1799521267213	1799521264893	1799521264823	1799521264834	t	t	2027-01-09 19:01:09.10081+00
9705e771-03da-4e99-a457-59003e5970c1	12439d28-23e1-411a-214b-93f59c3d9fef	1799521295715	1799521293682	1799521293623	1799521293430	t	t	2027-01-09 19:01:37.123279+00
\.
COPY public.recording_copies (original, copy) FROM stdin;
a76e56ad-5c6b-4a01-84c3-afb8829eb7cd	fd65c634-3004-4036-9254-de015185314c
\.
COPY public.recording_edges (edge, problem, segments_waiting, free_bytes, reported_at, marker, store_room_bytes) FROM stdin;
edge-qkdqqoaf	store_unavailable	3	13053947904	2027-01-09 19:01:49.137747+00	97b9cbabf24e576a8831db6ece7d7bc28a1d71b9ee5edd9b4084ed0a1620fa16	11980206080
\.
COPY public.recording_expiry (singleton, checked_at, written_by, reason, since) FROM stdin;
t	2027-01-09 18:54:04.27655+00	787	\N	\N
\.
COPY public.recording_holes (recording_id, video, from_ms, until_ms) FROM stdin;
a76e56ad-5c6b-4a01-84c3-afb8829eb7cd	t	1000	2000
\.
COPY public.recording_pauses (id, stream_id, broadcast_id, reason, started_at, ended_at, resumes, series_started_at, private) FROM stdin;
1	q1pq2x5lxeyf	01a2fbcd-4801-70e9-9ba6-7c75915ceb16	stopped	2027-01-09 18:54:35.550816+00	2027-01-09 18:54:39.74192+00	f	2027-01-09 18:54:24.260513+00	f
2	q1pq2x5lxeyf	01a2fbcd-4801-70e9-9ba6-7c75915ceb16	stopped	2027-01-09 18:54:39.917985+00	2027-01-09 18:54:47.513749+00	f	2027-01-09 18:54:39.74192+00	f
\.
COPY public.recording_publishes (recording_id, node, service, epoch, session_id, protocol, since, ended_at) FROM stdin;
4da5a4f7-b2f1-4635-ac53-5d7080c22d6f	node-0	86453b47	1	1b5212da-5754-3cd7-fc85-1d19c3a0fd95	rtmp	2027-01-09 18:54:24.260513+00	2027-01-09 18:54:30.973986+00
fd65c634-3004-4036-9254-de015185314c	node-0	86453b47	1	8c0ad9b3-5733-b56d-eca9-c3699dc54c0a	rtmp	2027-01-09 18:55:28.172599+00	2027-01-09 18:55:30.004279+00
2bcda16b-8a08-456c-a730-698e8437834c	node-0	86453b47	1	c7e59d54-1c51-73ad-35d1-a6fa2f253b8f	rtmp	2027-01-09 18:55:42.414771+00	2027-01-09 18:55:52.165549+00
ee993b3e-98c6-482e-b45e-d87724f1aa4a	node-0	86453b47	2	8fac47c4-e0d3-1e48-6fd0-8fb0a6252db1	rtmp	2027-01-09 18:56:16.074544+00	2027-01-09 18:56:19.483268+00
a52e7421-1db9-4340-b838-2ed54640d348	node-0	86453b47	1	e5cd692f-7cc5-c1ef-8421-3d657882ff30	srt	2027-01-09 18:56:48.476591+00	2027-01-09 18:56:53.571807+00
8290489c-9cc4-439b-bd8a-84515d128cc1	node-0	86453b47	1	bad015b0-05af-54f8-9af4-d01cb6188170	rtmp	2027-01-09 18:57:22.514375+00	2027-01-09 18:57:26.112542+00
6d1e9e5a-45df-4c79-a94a-7fb00b4953b9	node-0	86453b47	1	15e38291-95f0-a3af-0da7-8738d314a8bf	rtmp	2027-01-09 18:57:54.711549+00	2027-01-09 18:57:58.116842+00
571d8965-cd25-400f-847a-ddf89d054ea9	node-0	86453b47	2	74d4bf00-3fe2-b231-c07e-288b1fbfa2a9	rtmp	2027-01-09 18:58:25.287104+00	2027-01-09 18:58:28.773624+00
517c0a66-0371-489c-80bf-4c6afa428ccc	node-0	86453b47	3	32f73f57-7101-9073-2a34-857dcbe5751d	rtmp	2027-01-09 18:58:54.324821+00	2027-01-09 18:58:57.672673+00
69cfb1ec-8c3c-45db-a15d-e22fefb6a367	node-0	86453b47	1	f2ac98f5-4a72-ce35-c388-5c25f7ba46de	rtmp	2027-01-09 18:59:26.296507+00	2027-01-09 18:59:29.770655+00
37d7c69a-70d6-4a9b-8ad3-6c754453bc53	node-0	86453b47	1	d1493294-4f8f-d960-4c32-211534329ed9	rtmp	2027-01-09 19:00:01.213763+00	2027-01-09 19:00:04.642693+00
80a7f79f-158e-4f15-afc0-5189d0396726	node-0	86453b47	1	fa87a786-d047-f2f7-77b9-0cf34836ac31	rtmp	2027-01-09 19:00:31.171151+00	2027-01-09 19:00:36.653922+00
44974570-f54e-488c-884d-12fd26232d4c	node-0	86453b47	2	942006b0-22d6-1e02-e79d-c814850e3fea	rtmp	2027-01-09 19:01:01.793907+00	2027-01-09 19:01:04.930137+00
9705e771-03da-4e99-a457-59003e5970c1	node-0	86453b47	1	12439d28-23e1-411a-214b-93f59c3d9fef	rtmp	2027-01-09 19:01:30.388665+00	2027-01-09 19:01:33.718753+00
\.
COPY public.recording_retention (stream_id, days, max_bytes) FROM stdin;
c6xez28xhwb1	30	1000000000
7flivkynmaoi	30	1000000000
t48nif2qx4xh	30	\N
\.
COPY public.recording_spans (recording_id, from_ms, until_ms) FROM stdin;
4da5a4f7-b2f1-4635-ac53-5d7080c22d6f	1799520864570	1799520871098
4da5a4f7-b2f1-4635-ac53-5d7080c22d6f	1799520872468	1799520875860
a76e56ad-5c6b-4a01-84c3-afb8829eb7cd	1799520872468	1799520880860
fd65c634-3004-4036-9254-de015185314c	1799520927713	1799520930253
2bcda16b-8a08-456c-a730-698e8437834c	1799520945798	1799520952398
ee993b3e-98c6-482e-b45e-d87724f1aa4a	1799520976221	1799520979677
a52e7421-1db9-4340-b838-2ed54640d348	1799521009155	1799521013763
8290489c-9cc4-439b-bd8a-84515d128cc1	1799521042512	1799521046224
6d1e9e5a-45df-4c79-a94a-7fb00b4953b9	1799521074777	1799521078361
571d8965-cd25-400f-847a-ddf89d054ea9	1799521105409	1799521108865
517c0a66-0371-489c-80bf-4c6afa428ccc	1799521134575	1799521138031
69cfb1ec-8c3c-45db-a15d-e22fefb6a367	1799521166311	1799521170023
37d7c69a-70d6-4a9b-8ad3-6c754453bc53	1799521201161	1799521204873
80a7f79f-158e-4f15-afc0-5189d0396726	1799521231113	1799521236873
44974570-f54e-488c-884d-12fd26232d4c	1799521261834	1799521265290
9705e771-03da-4e99-a457-59003e5970c1	1799521290302	1799521291430
\.
COPY public.recording_store (singleton, marker, reported_at) FROM stdin;
t	97b9cbabf24e576a8831db6ece7d7bc28a1d71b9ee5edd9b4084ed0a1620fa16	2027-01-09 19:01:49.133399+00
\.
COPY public.recordings (id, stream_id, title, started_at, stopped_at, finished_at, deleted_at, duration_ms, bytes, gaps, edge, turn, lease_until, private, problem, revision, missing_track, draft, trim_from_ms, trim_to_ms, not_before_ms, keep, series_started_at, continues, next, predates_rollover, captions_revision, published_for, ends_in_rehearsal, retained_from, is_spared, expired_at, expired_draft, expired_trim_to_ms, part_of) FROM stdin;
517c0a66-0371-489c-80bf-4c6afa428ccc	y24l5x9xa7xn	In parts	2027-01-09 18:58:54.324821+00	2027-01-09 18:59:18.328626+00	2027-01-09 18:59:21.176556+00	\N	3456	19224	0	\N	1	\N	f	\N	0	\N	t	\N	\N	0	f	\N	f	\N	f	0	\N	f	\N	f	\N	\N	\N	\N
6d1e9e5a-45df-4c79-a94a-7fb00b4953b9	y24l5x9xa7xn	In parts	2027-01-09 18:57:54.711549+00	2027-01-09 18:58:19.004199+00	2027-01-09 18:58:21.391222+00	\N	3584	19571	0	\N	1	\N	f	\N	0	\N	f	1000	\N	0	f	\N	f	\N	f	0	everyone	f	\N	f	\N	\N	\N	6d1e9e5a-45df-4c79-a94a-7fb00b4953b9
4da5a4f7-b2f1-4635-ac53-5d7080c22d6f	q1pq2x5lxeyf	Évening show	2027-01-09 18:54:24.260513+00	2027-01-09 18:54:35.550816+00	2027-01-09 18:54:39.228178+00	\N	9920	54871	0	\N	1	\N	t	\N	0	\N	f	\N	\N	0	f	\N	f	\N	f	0	\N	f	\N	f	\N	\N	\N	\N
571d8965-cd25-400f-847a-ddf89d054ea9	y24l5x9xa7xn	In parts	2027-01-09 18:58:25.287104+00	2027-01-09 18:58:49.170549+00	2027-01-09 18:58:51.250086+00	\N	3456	19224	0	\N	1	\N	f	\N	0	\N	f	0	2000	0	f	\N	f	\N	f	0	everyone	f	\N	f	\N	\N	\N	6d1e9e5a-45df-4c79-a94a-7fb00b4953b9
a76e56ad-5c6b-4a01-84c3-afb8829eb7cd	q1pq2x5lxeyf	Trailer	2027-01-09 18:54:39.74192+00	2027-01-09 18:54:39.917985+00	2027-01-09 18:54:45.195799+00	\N	8392	47110	0	\N	1	\N	f	\N	0	\N	f	\N	\N	0	f	\N	f	\N	f	0	\N	f	\N	f	\N	\N	\N	\N
8290489c-9cc4-439b-bd8a-84515d128cc1	880sqe7uudt0	Staff only	2027-01-09 18:57:22.514375+00	2027-01-09 18:57:46.858542+00	2027-01-09 18:57:49.15571+00	\N	3712	20248	0	\N	1	\N	t	\N	0	\N	f	1000	\N	0	f	\N	f	\N	f	0	audience	f	\N	f	\N	\N	\N	\N
fd65c634-3004-4036-9254-de015185314c	7qszjk1v3wb7	Encore	2027-01-09 18:55:28.172599+00	2027-01-09 18:55:30.500509+00	2027-01-09 18:55:35.197452+00	\N	2540	15864	0	\N	1	\N	t	\N	0	\N	f	\N	\N	0	f	\N	f	\N	f	0	\N	f	\N	f	\N	\N	\N	\N
a52e7421-1db9-4340-b838-2ed54640d348	7flivkynmaoi	HEVC	2027-01-09 18:56:48.476591+00	2027-01-09 18:57:13.734165+00	2027-01-09 18:57:17.133016+00	\N	4608	23754	0	\N	1	\N	f	\N	0	\N	f	\N	\N	0	t	\N	f	\N	f	0	\N	f	\N	f	\N	\N	\N	\N
ee993b3e-98c6-482e-b45e-d87724f1aa4a	c6xez28xhwb1	Town hall	2027-01-09 18:56:16.074544+00	2027-01-09 18:56:39.596533+00	2027-01-09 18:56:43.145711+00	\N	3456	19224	0	\N	1	\N	t	\N	0	\N	t	\N	\N	1799520944927	f	\N	f	\N	f	0	\N	f	\N	f	\N	\N	\N	\N
2bcda16b-8a08-456c-a730-698e8437834c	c6xez28xhwb1	Town hall	2027-01-09 18:55:42.927416+00	2027-01-09 18:56:12.576524+00	2027-01-09 18:56:15.129035+00	\N	6600	35726	0	\N	1	\N	t	\N	0	\N	f	2000	5000	1799520944927	f	\N	f	\N	f	1799521003476	audience	f	\N	f	\N	\N	\N	\N
44974570-f54e-488c-884d-12fd26232d4c	35sswgicw9nh	Handed over	2027-01-09 19:01:01.793907+00	2027-01-09 19:01:25.47126+00	2027-01-09 19:01:29.094343+00	\N	3456	19224	0	\N	1	\N	t	\N	0	\N	t	\N	\N	0	f	\N	f	\N	f	0	\N	f	\N	f	\N	\N	\N	\N
80a7f79f-158e-4f15-afc0-5189d0396726	35sswgicw9nh	Handed over	2027-01-09 19:00:31.171151+00	2027-01-09 19:00:57.462549+00	2027-01-09 19:01:01.103419+00	\N	5760	30839	0	\N	1	\N	t	\N	0	\N	t	\N	\N	0	f	\N	f	\N	f	0	\N	f	\N	f	\N	\N	\N	\N
37d7c69a-70d6-4a9b-8ad3-6c754453bc53	3zigr073zxlr	Clipped	2027-01-09 19:00:01.213763+00	2027-01-09 19:00:25.413796+00	2027-01-09 19:00:29.116531+00	\N	3712	20248	0	\N	1	\N	t	\N	0	\N	t	\N	\N	0	f	\N	f	\N	f	0	\N	f	\N	f	\N	\N	\N	\N
69cfb1ec-8c3c-45db-a15d-e22fefb6a367	t48nif2qx4xh	Expired	2027-01-09 18:59:26.296507+00	2027-01-09 18:59:50.369241+00	2026-12-09 18:59:53.112666+00	\N	3712	20248	0	\N	1	\N	f	\N	0	\N	t	\N	0	0	t	\N	f	\N	f	0	\N	f	\N	f	2027-01-09 18:59:59.427236+00	f	\N	\N
9705e771-03da-4e99-a457-59003e5970c1	azmrtjgku3cn	Stalled	2027-01-09 19:01:30.388665+00	\N	\N	\N	0	23692	0	edge-qkdqqoaf	1	2027-01-09 19:01:55.145143+00	f	\N	0	\N	f	\N	\N	0	f	\N	f	\N	f	0	\N	f	\N	f	\N	\N	\N	\N
\.
COPY public.refinery_schema_history (version, name, applied_on, checksum) FROM stdin;
1	accounts_streams	2027-01-09T18:53:59.353868382Z	2245594985273934169
2	claims_broadcasts	2027-01-09T18:53:59.497758877Z	8983147452312315236
3	nodes	2027-01-09T18:53:59.632776519Z	739699378840309628
5	claims_load	2027-01-09T18:53:59.678316919Z	2933141333758946798
6	node_srt_encrypted	2027-01-09T18:53:59.733076129Z	11198828847859356961
7	account_changes	2027-01-09T18:53:59.74009183Z	5417243086710418870
8	own_accounts	2027-01-09T18:53:59.786146399Z	8585503449825505919
9	stream_keys	2027-01-09T18:53:59.808516117Z	3264049807261311521
10	share_links	2027-01-09T18:53:59.87996233Z	18141250067170393075
11	streamers	2027-01-09T18:53:59.896363149Z	8238402708656959430
12	broadcasts_at	2027-01-09T18:53:59.951962305Z	10953202911419361117
13	reserved_handles	2027-01-09T18:53:59.992733623Z	13020296561873343356
14	webhooks	2027-01-09T18:54:00.011057328Z	1791410910152035902
15	pictures	2027-01-09T18:54:00.110048097Z	12908265838455728515
16	api_keys	2027-01-09T18:54:00.170152801Z	6031937702724739805
17	recordings	2027-01-09T18:54:00.224609235Z	6748254089625833063
18	company_login	2027-01-09T18:54:00.271833576Z	17875833928299638704
19	outputs	2027-01-09T18:54:00.297213197Z	9393737396579852123
20	totp	2027-01-09T18:54:00.328643699Z	16453737369234906827
21	views	2027-01-09T18:54:00.347659705Z	10928460341488897102
22	session_events	2027-01-09T18:54:00.385692878Z	10085585355468221761
23	session_started	2027-01-09T18:54:00.421468121Z	4271794636776222344
24	broadcast_reasons	2027-01-09T18:54:00.492813274Z	10527509154087137723
25	stream_health	2027-01-09T18:54:00.500766032Z	8632812365705241132
27	recordings_durable	2027-01-09T18:54:00.544740352Z	16731157390838283809
28	sso_issuer	2027-01-09T18:54:00.664075514Z	805955403306699478
29	quotas	2027-01-09T18:54:00.696711354Z	12965321717977481032
30	webhook_pause	2027-01-09T18:54:00.738769652Z	16714722492648095736
31	retention_statistics	2027-01-09T18:54:00.756415413Z	3900271994289052723
32	reconnects	2027-01-09T18:54:00.897302408Z	13994468352511600791
33	srt	2027-01-09T18:54:01.046675336Z	18275358585349077048
34	transcoding	2027-01-09T18:54:01.122191828Z	685413006963647994
35	access	2027-01-09T18:54:01.197036186Z	14455481505368208532
36	recording_checks	2027-01-09T18:54:01.216979129Z	15922571025527329408
37	account_webhooks	2027-01-09T18:54:01.254481673Z	18274721612223490117
38	application_data	2027-01-09T18:54:01.280957217Z	16009429923874358757
39	allowed_sites	2027-01-09T18:54:01.31522486Z	9211989065214717007
40	latency	2027-01-09T18:54:01.320782041Z	17520545778196164897
41	node_regions	2027-01-09T18:54:01.357205553Z	4030380027313163475
42	sources	2027-01-09T18:54:01.407794197Z	13205499895518261202
43	downloads	2027-01-09T18:54:01.468746533Z	17535585655306171798
44	event_erasure	2027-01-09T18:54:01.551641351Z	1283667630699913720
45	programmes	2027-01-09T18:54:01.576741881Z	11911728145104490373
48	revoked_tokens	2027-01-09T18:54:01.65726067Z	3928979200745289693
49	real_time	2027-01-09T18:54:01.69863907Z	11587808289073034466
50	video	2027-01-09T18:54:01.724800148Z	8163328671642523842
51	managers_audience	2027-01-09T18:54:01.812763767Z	6332410837681175427
52	rehearsal_replay	2027-01-09T18:54:01.960288649Z	17512231488962512160
53	attendance	2027-01-09T18:54:02.042400517Z	7991420520442575742
54	forgotten_passwords	2027-01-09T18:54:02.093223948Z	4882892074123015752
55	timeline	2027-01-09T18:54:02.121481405Z	17312485347044547762
60	twins	2027-01-09T18:54:02.248942802Z	16267623141844816708
61	drills	2027-01-09T18:54:02.288887279Z	13448753986773803070
62	captions	2027-01-09T18:54:02.339711582Z	11844216217899596189
63	access	2027-01-09T18:54:02.383205046Z	14551977388720490302
64	company	2027-01-09T18:54:02.531915208Z	2425873160809384762
65	events_problems	2027-01-09T18:54:02.628929312Z	11464750841884403090
66	usage_limits	2027-01-09T18:54:02.72670205Z	1271147571099932406
\.
COPY public.refresh_families (id, user_id, created_at, revoked_at, revoked_reason, browser, system, ip, used_at) FROM stdin;
f0ba7e8d-9c20-0850-0183-7305227e37ad	22dbafcc-3222-a1c6-8298-a79f12822864	2027-01-09 18:54:13.409706+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:54:13.409706+00
b8c7d63e-5bff-4df1-8f4c-0c4b192f7dbd	e204facc-9f53-63a9-4c20-6e949648772c	2027-01-09 18:54:13.830504+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:54:13.830504+00
6cedd00b-a1d9-1223-3b8f-b4a82e3ffd78	22dbafcc-3222-a1c6-8298-a79f12822864	2027-01-09 18:54:17.851447+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:54:17.851447+00
38ce0480-6e39-2851-2f93-34455b39f3f1	22dbafcc-3222-a1c6-8298-a79f12822864	2027-01-09 18:54:18.598641+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:54:18.598641+00
85a8e3d1-06de-1395-a575-b042496cefca	0796dda2-caa5-45e7-193a-44452e8f5b2a	2027-01-09 18:55:36.723243+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:55:36.723243+00
60feca20-a81b-5565-0858-e6c31a29ff49	fbc054a3-b963-77ee-27c7-b3e8d6b15163	2027-01-09 18:55:37.119065+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:55:37.119065+00
5579e869-0ac9-b97d-4510-17ddbcdc3623	508e20dc-1144-fb1d-cd1d-1a3cb53fd544	2027-01-09 18:55:39.748493+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:55:39.748493+00
6bb53a88-7b10-abdd-bd98-1ecce696f46c	b14c6251-9bb0-b628-28bf-3cbc853a0863	2027-01-09 18:55:40.652894+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:55:40.652894+00
dab407d4-617a-bbbf-d61e-e12f094d2bc1	fbc054a3-b963-77ee-27c7-b3e8d6b15163	2027-01-09 18:56:44.036554+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:56:44.036554+00
d4dc42ca-6c49-00f1-cca5-f8a4f020c59d	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	2027-01-09 18:57:20.976578+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:57:20.976578+00
ede1a566-b51c-32c7-df1e-5b8555f8131b	fbc054a3-b963-77ee-27c7-b3e8d6b15163	2027-01-09 18:57:52.404749+00	\N	\N	\N	\N	127.0.0.1	2027-01-09 18:57:52.404749+00
\.
COPY public.refresh_tokens (hash, family_id, created_at, expires_at, used_at, used_client, successor_salt) FROM stdin;
92df4802fdb42e44bbed801bb646ed9b5cf46b7af256d71af7081ccd6d438a5a	f0ba7e8d-9c20-0850-0183-7305227e37ad	2027-01-09 18:54:13.409706+00	2027-02-08 18:54:13.485032+00	\N	\N	\N
d959322c7d539041d66a0fb804d70d7d22a85bc2c6ca770b970d952dbcfd0ea3	b8c7d63e-5bff-4df1-8f4c-0c4b192f7dbd	2027-01-09 18:54:13.830504+00	2027-02-08 18:54:13.841158+00	\N	\N	\N
1dffae2268e5f5bf01ba7856fc691deed90562520b86d739f1c04412ae2079b3	6cedd00b-a1d9-1223-3b8f-b4a82e3ffd78	2027-01-09 18:54:17.851447+00	2027-02-08 18:54:17.967163+00	\N	\N	\N
0c551fb0822416d9b5e900ed37e4e6cd129ad8aa95b07674bc488bce51affdc4	38ce0480-6e39-2851-2f93-34455b39f3f1	2027-01-09 18:54:18.598641+00	2027-02-08 18:54:18.617553+00	\N	\N	\N
0abee4dc466f540b3e8edb345240572af5ed1e9c3f3a8c0c1b2da1cb24419ab9	85a8e3d1-06de-1395-a575-b042496cefca	2027-01-09 18:55:36.723243+00	2027-02-08 18:55:36.761167+00	\N	\N	\N
83a8ff2291e85563e12a16b5198f26793aabb11c77e0ee27449db35351ba7c73	60feca20-a81b-5565-0858-e6c31a29ff49	2027-01-09 18:55:37.119065+00	2027-02-08 18:55:37.168286+00	\N	\N	\N
5eceec0b48324a825e4879e0e372deb8c2abebc8e9c2d576d25a2cbc824bbeb6	5579e869-0ac9-b97d-4510-17ddbcdc3623	2027-01-09 18:55:39.748493+00	2027-02-08 18:55:39.837274+00	\N	\N	\N
b6aa01b036f05aa2cea1434c8eb021220504229a50edeebc3d2ecee9860020ff	6bb53a88-7b10-abdd-bd98-1ecce696f46c	2027-01-09 18:55:40.652894+00	2027-02-08 18:55:40.667546+00	\N	\N	\N
edec3e25e96e968bd81998c2ebed01e5442d4d36245f6f269dac9c3b2e768a4a	dab407d4-617a-bbbf-d61e-e12f094d2bc1	2027-01-09 18:56:44.036554+00	2027-02-08 18:56:44.100907+00	\N	\N	\N
2733bda7a6edf53b549ba28e4183031145b783a0b2e81c5bfe7e9f393969830a	d4dc42ca-6c49-00f1-cca5-f8a4f020c59d	2027-01-09 18:57:20.976578+00	2027-02-08 18:57:20.990299+00	\N	\N	\N
b2a291473279da5103aae6e8092df47ca1efa00444511048844e99090e9c233e	ede1a566-b51c-32c7-df1e-5b8555f8131b	2027-01-09 18:57:52.404749+00	2027-02-08 18:57:52.433955+00	\N	\N	\N
\.
COPY public.samples (stream_id, at, viewers, kbps_in, kbps_out) FROM stdin;
wdg2kmffamts	2027-01-09 18:54:33.905+00	0	0	0
bq2d3hk2bi33	2027-01-09 18:54:33.905+00	0	0	0
q1pq2x5lxeyf	2027-01-09 18:54:33.905+00	0	0	10
wdg2kmffamts	2027-01-09 18:54:43.897+00	0	0	0
bq2d3hk2bi33	2027-01-09 18:54:43.897+00	0	0	0
q1pq2x5lxeyf	2027-01-09 18:54:43.897+00	0	0	0
wdg2kmffamts	2027-01-09 18:54:54.177+00	0	0	0
bq2d3hk2bi33	2027-01-09 18:54:54.177+00	0	0	0
bq2d3hk2bi33	2027-01-09 18:55:04.127+00	0	0	0
c6xez28xhwb1	2027-01-09 18:55:43.945+00	0	0	0
880sqe7uudt0	2027-01-09 18:57:24.032+00	0	0	0
3zigr073zxlr	2027-01-09 19:00:04.102+00	0	0	0
35sswgicw9nh	2027-01-09 19:00:34.148+00	0	0	0
35sswgicw9nh	2027-01-09 19:01:04.129+00	0	0	0
\.
COPY public.secrets (id, kind, public_key, sealed, created_at, active_from, honoured_until) FROM stdin;
f029bc15-88cc-04a8-1515-cd0e0f4d5fb5	cluster	\N	\\xbf8aa5b6255857717d3ebc613c07cca121ba2121c77d4b92412a74f9361781c283c241eb953786d607e325a616b18dd879918c6c30cf6efad82d1388	2027-01-09 18:54:03.144515+00	2027-01-09 18:54:03.144515+00	\N
073addd5-d5f6-443f-b8ff-3848606073d9	stream_key	\N	\\x2ec26d4532da4af56d7bfc993a7fb6ebd8cc03ed159fbf7220a3ee7ccc2e4e25a934fb2936836d4f7b873ae2f7ab6ec7f6a2b560b57f0fb1b6659782	2027-01-09 18:54:03.144515+00	2027-01-09 18:54:03.144515+00	\N
72148572-0540-83ac-3f72-02fc219411bf	token_key	\\xf644228aa239773ae7e2a8c54b82ef8c2b3a80b4004dfa61537a329729aee6ab	\\xf8fad1cbeab9d44c94b6bd554ed8b2845c4368eb2057b776825104e1c1c8c69f0d4eca764343933146d1c7e6669f21fb4a66e5236a7235c585396eaa98522f21c6de2dd8010ed83523f700b3	2027-01-09 18:54:03.144515+00	2027-01-09 18:54:03.144515+00	\N
\.
COPY public.sources (id, stream_id, credential, server, address, recordings, start_at, repeats, mode, backup, zone, wanted_until, state, error, edge, taken_at, lease_until, previous_edge, released_at, revision, consented, withdrawn, unreadable, made_by) FROM stdin;
595a0dde-8960-482f-9aa5-667ae70de9d7	82onytcxemdu	647904c079cef35e5b47ec369bb2c0152a725db8f0182f12006d4f0cf42b8bfe	http://127.83.0.1:18554	\\xa9e6d9cae5742a3ebf94a47488cd8d10ab26a25f172e745e32f7a1a8add9a7a983db38a69c0ba91a63e0d287bd526744fcc1b539c997fec468b6e704edbe48641e1033e4064910415483ce23b0a7bb139d68140b904bc4b24e5f5a1e5b28ffe287eeeaa38cf69db63b759a12bd0240d3e1071f38	{}	\N	f	on_demand	f	\N	\N	connecting	\N	\N	\N	2027-01-09 18:55:25.344504+00	\N	\N	0	{}	{}	{}	\N
ef9275b4-91fd-40df-a905-06c3a330f22d	jn1juz7b7o0w	190d2d441b81e1fd5fb492b071539f14ec5156b9e74eca1fdb533b686a0c3bf1	\N	\N	{a76e56ad-5c6b-4a01-84c3-afb8829eb7cd}	2027-01-16 18:55:25.46142+00	t	always	f	\N	\N	connecting	\N	\N	\N	2027-01-09 18:55:25.546075+00	\N	\N	0	{a76e56ad-5c6b-4a01-84c3-afb8829eb7cd}	{}	{}	22dbafcc-3222-a1c6-8298-a79f12822864
\.
COPY public.srt_passphrases (id, stream_id, passphrase) FROM stdin;
f13ae9e1-077e-4d1b-b0b3-a569095f962f	wdg2kmffamts	\\x869a3e72ae145941707963993f860665f9303883165f4083a58ddaadfa74412e24cafeef847e48ec31e305589853514cd2aa8abbedf21fa356a139e1
b9293aa2-120b-48a4-a2d3-65b7c7de1efe	q1pq2x5lxeyf	\\x0389ad5573e0f9cd95bbedbc4eddbee58afe6515d955d7988363fa77d02869fcb05221a10373963049b9e99079b0229cbe5b707e9b425c85d1751c2b
e22b6f4a-bcca-4cba-9dea-2376c5dd6fea	7flivkynmaoi	\\xfbe6ca7a43c33a98ee24c2d2fe4a0d98427babd59125fcbf38683a5499a32b470d1246412d8ab3df4e7285584811e5a3a471f64fd4b9618514431258
\.
COPY public.standby_sightings (broadcast_id, seen_at) FROM stdin;
01a2fbcd-4801-70e9-9ba6-7c75915ceb16	2027-01-09 19:01:40.418746+00
\.
COPY public.standbys (stream_id, session_id, protocol, credential_kind, credential, backup, since, silent_since, lease_until, twin_session) FROM stdin;
q1pq2x5lxeyf	11a6b7c3-7ead-4c02-aacf-d7c782716fbf	rtmp	stream_key	4a620b9e4991a9635be260e2a1ea21047b4ff1528427542d8df6ba62b7740205	t	2027-01-09 19:01:40.403394+00	\N	2027-01-09 19:01:40.403394+00	\N
\.
COPY public.stream_health (stream_id, session_id, health, media, transcoding_since) FROM stdin;
7qszjk1v3wb7	8c0ad9b3-5733-b56d-eca9-c3699dc54c0a	{"audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 39, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 8.4, "keyframe_interval_ms": 437}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
c6xez28xhwb1	8fac47c4-e0d3-1e48-6fd0-8fb0a6252db1	{"audio": {"kbps": 7, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 26, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
q1pq2x5lxeyf	b7ca4f01-fcb8-df0a-98d3-0cc692092a86	{"audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 25, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
wdg2kmffamts	77982703-376f-466e-bdb2-75dc6dbe4808	{"srt": {"rtt_ms": 8.9, "encrypted": true, "latency_ms": 120, "packets_lost": 0, "packets_dropped": 0, "packets_received": 165, "packets_retransmitted": 0}, "audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 26, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 1, "status": "warning", "warnings": [{"code": "stalls", "remedy": "Lower the bitrate, use a wired connection, and check the encoder's CPU load.", "message": "Media stopped arriving from the encoder in the last minute, so playback froze.", "severity": "warning"}]}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
bq2d3hk2bi33	e9b473c1-8690-9f73-7c91-25badaab5b1a	{"audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 18, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0}, "stalls": 0, "status": "warning", "warnings": [{"code": "stalls", "remedy": "Lower the bitrate, use a wired connection, and check the encoder's CPU load.", "message": "Media stopped arriving from the encoder in the last minute, so playback froze.", "severity": "warning"}]}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
7flivkynmaoi	e5cd692f-7cc5-c1ef-8421-3d657882ff30	{"srt": {"rtt_ms": 11.9, "encrypted": true, "latency_ms": 120, "packets_lost": 0, "packets_dropped": 0, "packets_received": 29, "packets_retransmitted": 0}, "audio": {"kbps": 6, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 25, "codec": "HEVC", "width": 64, "height": 48, "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": [{"code": "original_codec", "remedy": "If most viewers need the copy, set the encoder or camera to H.264.", "message": "The video is HEVC. HLS and recordings have it unchanged. Viewers and restreams that need H.264 get a converted copy.", "severity": "info"}], "transcoding": {"audio": false, "video": false, "active": false, "ladder": [], "webrtc": true}}	{"audio": true, "video": true, "webrtc": true, "original_codec": "hvc1.1.6.L30.90", "unplayable_audio": false, "unplayable_video": false, "webrtc_from_viewers": 21}	\N
880sqe7uudt0	bad015b0-05af-54f8-9af4-d01cb6188170	{"audio": {"kbps": 7, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 29, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
3zigr073zxlr	d1493294-4f8f-d960-4c32-211534329ed9	{"audio": {"kbps": 7, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 26, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
y24l5x9xa7xn	32f73f57-7101-9073-2a34-857dcbe5751d	{"audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 25, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
t48nif2qx4xh	f2ac98f5-4a72-ce35-c388-5c25f7ba46de	{"audio": {"kbps": 7, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 27, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
35sswgicw9nh	942006b0-22d6-1e02-e79d-c814850e3fea	{"audio": {"kbps": 7, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 23, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
azmrtjgku3cn	12439d28-23e1-411a-214b-93f59c3d9fef	{"audio": {"kbps": 6, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 27, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
\.
COPY public.stream_keys (hash, stream_id, created_at, expires_at, id, name, made_by) FROM stdin;
4a620b9e4991a9635be260e2a1ea21047b4ff1528427542d8df6ba62b7740205	q1pq2x5lxeyf	2027-01-09 18:54:18.725085+00	\N	714130d1-fc47-44a3-afd5-7c55fb3a6137	\N	22dbafcc-3222-a1c6-8298-a79f12822864
e1500f579e1da85bf132fb1542aed5eb2a200b782eb78128dbcc092043a00a99	bq2d3hk2bi33	2027-01-09 18:54:19.417472+00	\N	9d009eb1-414f-44f2-bb6b-58e5963cfb0e	\N	22dbafcc-3222-a1c6-8298-a79f12822864
09c7dc94d39fad3e6817505f4435ab68c71f26af11b7cd9c3d40e4114c24bfb6	wdg2kmffamts	2027-01-09 18:54:19.700577+00	\N	994c3934-9ff1-4d87-b68d-0728a777535f	\N	22dbafcc-3222-a1c6-8298-a79f12822864
f26e65078df34470fa9d8c3fdcc826d504312e24692a0ca8cdd74d097f54b07d	q1pq2x5lxeyf	2027-01-09 18:54:21.129834+00	\N	8a35ea42-5d8b-4f6d-8488-2015537adc95	Studio	22dbafcc-3222-a1c6-8298-a79f12822864
d71cf1322ac90391a50beddd37eac1e3424317c30d35a04ec3e8a84d12ac5356	82onytcxemdu	2027-01-09 18:55:24.952237+00	\N	b45ed4f7-e0df-4e98-b43e-715188c9ffa4	\N	22dbafcc-3222-a1c6-8298-a79f12822864
3570e8472c6833c28372b461c535b65160fdb74c2e1349341ce4e213f8ed4d3f	jn1juz7b7o0w	2027-01-09 18:55:25.19276+00	\N	c00f04cc-be9b-4591-b1f5-14fe52f14b38	\N	22dbafcc-3222-a1c6-8298-a79f12822864
11b6c9555a6e65d25c82b124e64a9a015ef8daaed9ac6e605dc786bb1f8e0473	7qszjk1v3wb7	2027-01-09 18:55:25.956505+00	\N	41058480-a88c-4341-8e0b-08462dc6f276	\N	22dbafcc-3222-a1c6-8298-a79f12822864
5a5fc6a71e5b8aa9908056264d8a42f5558b9c785210682f999b7b77159014e3	c6xez28xhwb1	2027-01-09 18:55:37.431856+00	\N	0de86b29-060c-4c04-b8a9-28d8bd8ede87	\N	0796dda2-caa5-45e7-193a-44452e8f5b2a
b14999e2565292b58ab30f05466bb648366e68fb407b0e4fec3687dd5937135d	rn397uzm186x	2027-01-09 18:56:47.544595+00	\N	0f42e2d9-a29a-4a22-8450-5295c8d32955	\N	0796dda2-caa5-45e7-193a-44452e8f5b2a
fe91a907b6f3b1ddff9f3abbaf42b102605032d779ac0dca942e79981c7c7f5e	7flivkynmaoi	2027-01-09 18:56:47.621371+00	\N	41fef54c-599b-49fc-87e2-e8ad2f147eb5	\N	0796dda2-caa5-45e7-193a-44452e8f5b2a
d4be2ea92ab637574fefc1cfe70252226a83f116df3eceee429a79edb459a549	880sqe7uudt0	2027-01-09 18:57:21.116152+00	\N	ece531af-b0d9-41d8-9a53-e9726a2ff455	\N	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
438a0d0a91021ad29f81a9979d84caf01fff4caba5fd75ad4a526b5b5293e014	y24l5x9xa7xn	2027-01-09 18:57:53.470894+00	\N	f49bf6ef-623b-43dd-abfd-daeb2b4ed375	\N	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
9a3c4df9d566cb7d293db2c808f0acf736537623c6603c28b4582c18584f2cf5	t48nif2qx4xh	2027-01-09 18:59:24.856503+00	\N	e9c5bb9a-b9fd-4b1d-bc46-a6ce56ac6a55	\N	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
5ca249649665ff8feb513e239f97fc1f386bc02e4364745a0d6c56e5f4566f84	8uofm0d8mm31	2027-01-09 18:59:59.734946+00	\N	9aa4b859-74f8-464a-9da1-62b54f6ca916	\N	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
3daec63489ef5e373376d96014c9be3fd67cb1d7d492c91d2ead3b7a988d62f4	3zigr073zxlr	2027-01-09 19:00:00.09412+00	\N	3dc8ef10-44a2-4b1c-b75a-e90c85a621ae	\N	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
2de90a6ec683ef84a53ac33dd897e807d4bd4b6463942739e9835a1ee69083a5	35sswgicw9nh	2027-01-09 19:00:30.390297+00	\N	963cc650-8cb8-40e8-affa-ba4b1a878a73	\N	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af
876705b6540b17000f906c92c6a849f4ce13d391031b8186a01171bb9d0787e3	nakxwkddsqif	2027-01-09 19:01:29.812535+00	\N	57254bff-6e98-47b0-9e27-e42f0c606581	\N	22dbafcc-3222-a1c6-8298-a79f12822864
72652bf55535d58738cb783231b3f6350efcc29bbb2b63e49c4470e327b0c05c	azmrtjgku3cn	2027-01-09 19:01:29.898901+00	\N	4ab1895f-cb8e-4d14-8f8d-f3c991e9ff78	\N	22dbafcc-3222-a1c6-8298-a79f12822864
\.
COPY public.stream_managers (stream_id, user_id, added_at) FROM stdin;
c6xez28xhwb1	b14c6251-9bb0-b628-28bf-3cbc853a0863	2027-01-09 18:55:37.757182+00
\.
COPY public.streams (id, owner_id, title, visibility, created_at, updated_at, deleted_at, starts_at, record, private_media_at, erased_at, ladder, description, metadata, allowed_sites, latency, slate, real_time, video, audience, listed_since, summary, duration_minutes, rehearsal, rehearsal_media_at, review_recordings, replay_id, audience_media_at, review_media_at, max_viewers, expected_viewers) FROM stdin;
bq2d3hk2bi33	22dbafcc-3222-a1c6-8298-a79f12822864	RTMP copy	public	2027-01-09 18:54:19.417472+00	2027-01-09 18:54:19.417472+00	\N	\N	f	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
wdg2kmffamts	22dbafcc-3222-a1c6-8298-a79f12822864	SRT copy	public	2027-01-09 18:54:19.700577+00	2027-01-09 18:54:19.700577+00	\N	\N	f	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
q1pq2x5lxeyf	22dbafcc-3222-a1c6-8298-a79f12822864	Évening show	private	2027-01-09 18:54:18.725085+00	2027-01-09 18:54:20.674399+00	\N	\N	t	\N	\N	{240p}	Live from Zürich	{"room": "7"}	\N	mobile	f	f	\N	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
82onytcxemdu	22dbafcc-3222-a1c6-8298-a79f12822864	Camera	public	2027-01-09 18:55:24.952237+00	2027-01-09 18:55:24.952237+00	\N	\N	f	\N	\N	\N	\N	{}	\N	\N	t	f	\N	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
jn1juz7b7o0w	22dbafcc-3222-a1c6-8298-a79f12822864	Rerun	public	2027-01-09 18:55:25.19276+00	2027-01-09 18:55:25.19276+00	\N	\N	f	\N	\N	\N	\N	{}	{https://example.org}	\N	t	f	\N	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
7qszjk1v3wb7	22dbafcc-3222-a1c6-8298-a79f12822864	Encore	private	2027-01-09 18:55:25.956505+00	2027-01-09 18:55:25.956505+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
c6xez28xhwb1	0796dda2-caa5-45e7-193a-44452e8f5b2a	Town hall	private	2027-01-09 18:55:37.431856+00	2027-01-09 18:56:43.652678+00	\N	2027-01-09 19:55:37.398905+00	t	\N	\N	\N	\N	{}	\N	\N	f	t	\N	{"users": ["blocked@example.org", "member@example.org"], "groups": ["staff"], "signed_in": false}	{"member@example.org": "2027-01-09T18:55:37.431856+00:00", "blocked@example.org": "2027-01-09T18:55:37.431856+00:00"}	Questions and answers	45	f	2027-01-09 18:55:42.927416+00	t	2bcda16b-8a08-456c-a730-698e8437834c	\N	\N	\N	\N
rn397uzm186x	0796dda2-caa5-45e7-193a-44452e8f5b2a	Dress rehearsal	public	2027-01-09 18:56:47.544595+00	2027-01-09 18:56:47.544595+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	t	\N	t	\N	\N	\N	\N	\N
7flivkynmaoi	0796dda2-caa5-45e7-193a-44452e8f5b2a	HEVC	public	2027-01-09 18:56:47.621371+00	2027-01-09 18:56:47.621371+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	original	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
880sqe7uudt0	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	Staff only	public	2027-01-09 18:57:21.116152+00	2027-01-09 18:57:51.984841+00	\N	\N	t	2027-01-09 18:57:26.112542+00	\N	\N	\N	{}	\N	\N	f	f	\N	{"users": ["member@example.org"], "groups": [], "signed_in": false}	{"member@example.org": "2027-01-09T18:57:21.116152+00:00"}	\N	\N	f	\N	t	8290489c-9cc4-439b-bd8a-84515d128cc1	\N	\N	\N	\N
y24l5x9xa7xn	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	In parts	public	2027-01-09 18:57:53.470894+00	2027-01-09 18:59:22.625916+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	t	6d1e9e5a-45df-4c79-a94a-7fb00b4953b9	\N	\N	\N	\N
t48nif2qx4xh	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	Expired	public	2027-01-09 18:59:24.856503+00	2027-01-09 18:59:24.856503+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
8uofm0d8mm31	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	Offered	private	2027-01-09 18:59:59.734946+00	2027-01-09 18:59:59.734946+00	\N	\N	f	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
3zigr073zxlr	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	Clipped	private	2027-01-09 19:00:00.09412+00	2027-01-09 19:00:00.09412+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	t	\N	\N	\N	\N	\N
35sswgicw9nh	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	Handed over	private	2027-01-09 19:00:30.390297+00	2027-01-09 19:01:01.158949+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	\N	{"users": ["successor@example.org"], "groups": [], "signed_in": false}	{"successor@example.org": "2027-01-09T19:01:01.158949+00:00"}	\N	\N	f	\N	t	\N	2027-01-09 19:00:33.422917+00	2027-01-09 19:00:33.422917+00	\N	\N
nakxwkddsqif	22dbafcc-3222-a1c6-8298-a79f12822864	keystone drill	private	2027-01-09 19:01:29.812535+00	2027-01-09 19:01:29.812535+00	\N	\N	f	\N	\N	{}	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
azmrtjgku3cn	22dbafcc-3222-a1c6-8298-a79f12822864	Stalled	public	2027-01-09 19:01:29.898901+00	2027-01-09 19:01:29.898901+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N	\N	\N	\N	\N
\.
COPY public.tokens (id, stream_id, made_by, action, single_use, ip, created_at, expires_at, revoked_at, code_hash, name, viewer_id, user_id, max_viewers) FROM stdin;
4de0fb00-c0f9-7b65-80ac-f4d811243b49	q1pq2x5lxeyf	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:54:19+00	2027-01-09 19:54:19+00	\N	\N	\N	\N	\N	\N
3d3c2030-efe0-0770-9c7f-ae9179ef04d6	q1pq2x5lxeyf	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:54:20+00	2027-01-09 19:54:20+00	\N	\N	\N	viewer-7	\N	\N
3e29236b-f2f5-14d4-cc16-556e1e07d9e6	q1pq2x5lxeyf	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:54:22+00	2027-01-10 18:54:22+00	\N	10d4ac4829aa0dd02f29aa75764188a1ce75f98fabdb2a8608eb91b96cc44333	Guests	\N	\N	\N
70726576-6965-77d0-d895-3c3ae4cc2ee6	q1pq2x5lxeyf	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:55:19+00	2027-01-09 18:56:19+00	\N	\N	\N	\N	\N	\N
70726576-6965-7778-c06d-c689e086f058	q1pq2x5lxeyf	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:55:21+00	2027-01-09 18:56:21+00	\N	\N	\N	\N	\N	\N
70726576-6965-77bd-bbd4-1ec5e81462da	q1pq2x5lxeyf	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:55:23+00	2027-01-09 18:56:23+00	\N	\N	\N	\N	\N	\N
a83420c9-65f9-9a21-75bc-9bd560e98649	7qszjk1v3wb7	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:55:26+00	2027-01-09 19:55:26+00	\N	\N	\N	\N	\N	\N
e6b67ffc-eadf-a4dc-d24d-75e2c70b1a3e	c6xez28xhwb1	0796dda2-caa5-45e7-193a-44452e8f5b2a	play	f	\N	2027-01-09 18:55:37+00	2027-01-09 19:55:37+00	\N	\N	\N	\N	\N	\N
67756573-74c4-922b-3aaf-a747cda9318b	c6xez28xhwb1	b14c6251-9bb0-b628-28bf-3cbc853a0863	play	f	\N	2027-01-09 18:55:40+00	2028-01-10 19:55:37+00	\N	b74f9969a818b355c55a7279460889e8e742f798ac106d904b0c6eadabc7f202	Guest	guest-1	\N	\N
67756573-7461-7564-15f2-7250145101f6	c6xez28xhwb1	fbc054a3-b963-77ee-27c7-b3e8d6b15163	play	f	\N	2027-01-09 18:56:44.284512+00	2027-01-10 18:56:44.284512+00	\N	\N	Zoë member	user:fbc054a3b96377ee27c7b3e8d6b15163	fbc054a3-b963-77ee-27c7-b3e8d6b15163	\N
70726576-6965-7711-0a59-b6eae4548df9	c6xez28xhwb1	0796dda2-caa5-45e7-193a-44452e8f5b2a	play	f	\N	2027-01-09 18:56:44+00	2027-01-09 19:56:44+00	\N	\N	\N	\N	\N	\N
70726576-6965-770b-bce4-4a73d44a551e	7flivkynmaoi	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:57:18+00	2027-01-09 18:58:18+00	\N	\N	\N	\N	\N	\N
b239017a-9f08-ebb4-c00c-4a6add7240d4	880sqe7uudt0	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	play	f	\N	2027-01-09 18:57:21+00	2027-01-09 19:57:21+00	\N	\N	\N	\N	\N	\N
70726576-6965-7791-620b-cc545dbb3c95	880sqe7uudt0	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:57:50+00	2027-01-09 18:58:50+00	\N	\N	\N	\N	\N	\N
67756573-7461-7564-933d-a491f4bf9f4b	880sqe7uudt0	fbc054a3-b963-77ee-27c7-b3e8d6b15163	play	f	\N	2027-01-09 18:57:52.594626+00	2027-01-10 18:57:52.594626+00	\N	\N	Zoë member	user:fbc054a3b96377ee27c7b3e8d6b15163	fbc054a3-b963-77ee-27c7-b3e8d6b15163	\N
70726576-6965-777e-46a4-5f9c0dc91a49	y24l5x9xa7xn	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:58:23+00	2027-01-09 18:59:23+00	\N	\N	\N	\N	\N	\N
70726576-6965-77a2-89d0-57b7b93e5fb3	y24l5x9xa7xn	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:58:51+00	2027-01-09 18:59:51+00	\N	\N	\N	\N	\N	\N
70726576-6965-776a-2176-731ab2769bd1	y24l5x9xa7xn	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:59:21+00	2027-01-09 19:00:21+00	\N	\N	\N	\N	\N	\N
70726576-6965-77fb-4665-dde8aae1989b	t48nif2qx4xh	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 18:59:53+00	2027-01-09 19:00:53+00	\N	\N	\N	\N	\N	\N
b1b5c04d-9c57-6766-569e-7fb49f27e1dd	8uofm0d8mm31	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	play	f	\N	2027-01-09 18:59:59+00	2027-01-09 19:59:59+00	\N	\N	\N	\N	\N	\N
d26bc8a4-fe7c-7428-e5b7-f13e41488aa1	3zigr073zxlr	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	play	f	\N	2027-01-09 19:00:00+00	2027-01-09 20:00:00+00	\N	\N	\N	\N	\N	\N
70726576-6965-77b4-309c-a7ea92c1b718	3zigr073zxlr	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 19:00:29+00	2027-01-09 19:01:29+00	\N	\N	\N	\N	\N	\N
93a82de1-d92c-06ae-fcce-d71431636935	35sswgicw9nh	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	play	f	\N	2027-01-09 19:00:30+00	2027-01-09 20:00:30+00	\N	\N	\N	\N	\N	\N
70726576-6965-7798-05e5-f7324300b7bc	35sswgicw9nh	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 19:01:01+00	2027-01-09 19:02:01+00	\N	\N	\N	\N	\N	\N
70726576-6965-7778-5693-6bde41c81fa3	35sswgicw9nh	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 19:01:29+00	2027-01-09 19:02:29+00	\N	\N	\N	\N	\N	\N
9ed313b4-731c-30b7-588c-9f09bee6bf5e	nakxwkddsqif	22dbafcc-3222-a1c6-8298-a79f12822864	play	f	\N	2027-01-09 19:01:29+00	2027-01-10 20:01:29+00	\N	\N	\N	\N	\N	\N
\.
COPY public.usage_ledger (day, account_id, stream, kind, region, millis, bytes) FROM stdin;
2027-01-09	22dbafcc-3222-a1c6-8298-a79f12822864	q1pq2x5lxeyf	rtmp		1704	11545
2027-01-09	22dbafcc-3222-a1c6-8298-a79f12822864	q1pq2x5lxeyf	live		26151	0
2027-01-09	22dbafcc-3222-a1c6-8298-a79f12822864	wdg2kmffamts	live		32007	0
2027-01-09	22dbafcc-3222-a1c6-8298-a79f12822864	q1pq2x5lxeyf	restream		0	249239
2027-01-09	22dbafcc-3222-a1c6-8298-a79f12822864	q1pq2x5lxeyf	stored		0	101981
2027-01-09	22dbafcc-3222-a1c6-8298-a79f12822864	bq2d3hk2bi33	live		40791	0
2027-01-09	22dbafcc-3222-a1c6-8298-a79f12822864	q1pq2x5lxeyf	download		0	104351
2027-01-09	22dbafcc-3222-a1c6-8298-a79f12822864	7qszjk1v3wb7	live		2475	0
2027-01-09	22dbafcc-3222-a1c6-8298-a79f12822864	7qszjk1v3wb7	stored		0	15864
2027-01-09	0796dda2-caa5-45e7-193a-44452e8f5b2a	c6xez28xhwb1	live		13717	0
2027-01-09	0796dda2-caa5-45e7-193a-44452e8f5b2a	c6xez28xhwb1	download		0	16620
2027-01-09	0796dda2-caa5-45e7-193a-44452e8f5b2a	c6xez28xhwb1	replay		13056	130529
2027-01-09	0796dda2-caa5-45e7-193a-44452e8f5b2a	7flivkynmaoi	live		5382	0
2027-01-09	0796dda2-caa5-45e7-193a-44452e8f5b2a	7flivkynmaoi	stored		0	28606
2027-01-09	0796dda2-caa5-45e7-193a-44452e8f5b2a	c6xez28xhwb1	stored		0	54950
2027-01-09	0796dda2-caa5-45e7-193a-44452e8f5b2a	7flivkynmaoi	download		0	20274
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	880sqe7uudt0	live		3687	0
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	880sqe7uudt0	download		0	17496
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	880sqe7uudt0	replay		2712	26016
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	880sqe7uudt0	stored		0	20248
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	y24l5x9xa7xn	live		11026	0
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	y24l5x9xa7xn	stored		0	61463
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	y24l5x9xa7xn	download		0	50111
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	y24l5x9xa7xn	replay		9168	89806
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	t48nif2qx4xh	live		3853	0
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	t48nif2qx4xh	download		0	17496
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	3zigr073zxlr	live		3524	0
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	3zigr073zxlr	download		0	17496
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	35sswgicw9nh	stored		0	37581
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	3zigr073zxlr	stored		0	20248
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	35sswgicw9nh	live		8741	0
2027-01-09	5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	35sswgicw9nh	download		0	43047
2027-01-09	22dbafcc-3222-a1c6-8298-a79f12822864	azmrtjgku3cn	live		3358	0
\.
COPY public.usage_reports (edge, sequence, at) FROM stdin;
edge-qkdqqoaf	91	2027-01-09 19:01:37.72998+00
\.
COPY public.user_quotas (user_id, stored_bytes, live_streams, ingest_kbps, restreams, exceeded, exceeded_at, exceeded_detail, transcoded_streams, max_viewers, monthly_sent_bytes) FROM stdin;
22dbafcc-3222-a1c6-8298-a79f12822864	5000000000	9	20000	4	\N	\N	\N	2	500	9000000000
\.
COPY public.users (id, email, password_hash, display_name, role, created_at, disabled_at, handle, company_subject, totp, totp_period, company_issuer, company_verified, watch_only, sso_groups, email_claimed_at, sso_groups_overage, sso_claims, invited_with) FROM stdin;
f02a01db-3d35-efc5-e828-3d39d28aebe3	admin@keystone.local	$argon2id$v=19$m=19456,t=2,p=1$++TFCR/pbosKOyhpxy3wVg$j3xLOpIS58Bp27VXPqVFmLOqPBcrZjDc7xEEQGUrSeY	admin	admin	2027-01-09 18:54:04.596504+00	\N	admin	\N	\N	0	\N	\N	f	{}	2027-01-09 18:54:04.596504+00	f	\N	\N
0796dda2-caa5-45e7-193a-44452e8f5b2a	host@example.org	$argon2id$v=19$m=19456,t=2,p=1$yVlb5onL+NjV+cHjpwYkVg$BP+RtOt1wXTzS86TcjqQsVJ1/T8hS+hKdYCtYhbTN78	Zoë host	user	2027-01-09 18:54:09.639994+00	\N	zoe-host	\N	\N	0	\N	\N	f	{}	2027-01-09 18:54:09.639994+00	f	\N	\N
b14c6251-9bb0-b628-28bf-3cbc853a0863	manager@example.org	$argon2id$v=19$m=19456,t=2,p=1$JNlzTRWHltlcbOkx33Jy0Q$1aflGB7xaN3/S3fjuxEpRzk/zLEJw/tdf2rjg840Jpo	Zoë manager	user	2027-01-09 18:54:09.902726+00	\N	zoe-manager	\N	\N	0	\N	\N	f	{}	2027-01-09 18:54:09.902726+00	f	\N	\N
508e20dc-1144-fb1d-cd1d-1a3cb53fd544	blocked@example.org	$argon2id$v=19$m=19456,t=2,p=1$/TpFJ5UPGXH4LgFw3jGmTQ$EjDUoKCB6qMQ6PbWjQK3kXgzzCYSgeEotqSPNctJEiE	Zoë blocked	user	2027-01-09 18:54:10.509155+00	\N	zoe-blocked	\N	\N	0	\N	\N	f	{}	2027-01-09 18:54:10.509155+00	f	\N	\N
df72a2fb-77ea-cf3e-6090-6fd8604efb97	stranger@example.org	$argon2id$v=19$m=19456,t=2,p=1$sQ8txSBsCSGbdY/tj+SYlg$wWoKfWj5Xq7TLOHc1d0qiKMHYz1lW/RuYC232x1UJS0	Zoë stranger	user	2027-01-09 18:54:10.769595+00	\N	zoe-stranger	\N	\N	0	\N	\N	f	{}	2027-01-09 18:54:10.769595+00	f	\N	\N
5fbcbe90-723d-edb7-fa79-c5c9eafdf4af	author@example.org	$argon2id$v=19$m=19456,t=2,p=1$i3svU5CplXBKKxW8iE+b9A$iJAhJ1snwPptnawMD00aC9Zud3i/zSQ7AruM7T06Mmg	Zoë author	user	2027-01-09 18:54:11.050985+00	\N	zoe-author	\N	\N	0	\N	\N	f	{}	2027-01-09 18:54:11.050985+00	f	\N	\N
5ee0480f-9f41-796c-ce79-63dea2f6699b	successor@example.org	$argon2id$v=19$m=19456,t=2,p=1$eInjVghlTdcnhtZP25yeyg$ySMC0tM4wtdjrj9GYwHLbHf7xWS9kESQlMBx4Qlf504	Zoë successor	user	2027-01-09 18:54:11.634721+00	\N	zoe-successor	\N	\N	0	\N	\N	f	{}	2027-01-09 18:54:11.634721+00	f	\N	\N
e204facc-9f53-63a9-4c20-6e949648772c	careful@example.org	$argon2id$v=19$m=19456,t=2,p=1$BWkvusEmzivHUJ6KgxevnQ$PJVH76ve9fwNPmaXOEfbBlCOUQc6ouzLVwIPQDXYQ0o	Zoë careful	user	2027-01-09 18:54:09.368601+00	\N	zoe-careful	\N	\\x0d216c177105b602fb4601a5165d77a9e9c6ace20f4e4898429b5df485f03f1dced74bf121efeea0582554f215f721c1	59984028	\N	\N	f	{}	2027-01-09 18:54:09.368601+00	f	\N	\N
22dbafcc-3222-a1c6-8298-a79f12822864	owner@example.org	$argon2id$v=19$m=19456,t=2,p=1$nlRoYFopIzhtB3XAu2EGPA$7HzJ27sheYQXbnZbnhMVUcjdnKlmHgU8kjUMg+qaJ5k	Zoë owner	admin	2027-01-09 18:54:09.086372+00	\N	renamed	\N	\N	0	\N	\N	f	{}	2027-01-09 18:54:09.086372+00	f	\N	\N
2616f1d5-2c1b-cf15-0cc9-36a858224e7c	invited@example.org	$argon2id$v=19$m=19456,t=2,p=1$nYYs+Ok5xLt2FMi1SWsARg$yWo0LFiQ4k36CBT7aFQhv4Jjuybwt2bWsIITvQtApXU	invited	user	2027-01-09 18:54:18.293074+00	\N	invited	\N	\N	0	\N	\N	f	{}	\N	f	\N	$argon2id$v=19$m=19456,t=2,p=1$nYYs+Ok5xLt2FMi1SWsARg$yWo0LFiQ4k36CBT7aFQhv4Jjuybwt2bWsIITvQtApXU
fbc054a3-b963-77ee-27c7-b3e8d6b15163	member@example.org	$argon2id$v=19$m=19456,t=2,p=1$hjtF6iLuTtrV4XvTyp1Z4w$Sbspe0AgHrtp0hwaTuRnfeZ/IDMf2Bt9HpQImb0Za4Q	Zoë member	user	2027-01-09 18:54:10.220994+00	\N	zoe-member	\N	\N	0	\N	\N	t	{}	2027-01-09 18:54:10.220994+00	f	\N	\N
\.
COPY public.view_totals (stream_id, started_hour, ended_hour, views, bytes, watched) FROM stdin;
q1pq2x5lxeyf	2027-01-09 18:00:00+00	2027-01-09 18:00:00+00	1	11545	00:00:01.704
\.
COPY public.views (id, stream_id, protocol, edge, ip, started_at, ended_at, reason, bytes, first_picture_ms, round_trip_ms, jitter_ms, loss_percent, stalled_ms, rendition, viewer_id, user_id, token_name) FROM stdin;
f8e5cf32-7b1f-22ab-aae7-633ae01b7dce	q1pq2x5lxeyf	rtmp	edge-qkdqqoaf	127.0.0.1	2027-01-09 18:54:27.524+00	2027-01-09 18:54:29.228+00	client_left	11545	\N	\N	\N	\N	\N	\N	\N	\N	Guests
\.
COPY public.webhooks (id, url, events, enabled, secret, previous_secret, previous_until, created_at, paused_until, owner_id) FROM stdin;
f64ef11d-86ed-459d-8248-31383a93e7a0	http://127.0.0.1:37973/	{stream.live,stream.ended,stream.encoder_changed,session.started,session.ended,recording.ready}	t	\\x8243da71069745a3761b752807125b1ca4f584a8213a21991ba96ec9a6efdb48ef4a56eb787811487d2377fb588417162640228225b4f0367ef81cc1	\N	\N	2027-01-09 18:54:22.016327+00	1970-01-01 00:00:00+00	\N
\.
SELECT pg_catalog.setval('public.attendance_id_seq', 1, true);
SELECT pg_catalog.setval('public.audit_log_id_seq', 89, true);
SELECT pg_catalog.setval('public.events_seq_seq', 50, true);
SELECT pg_catalog.setval('public.owed_kicks_id_seq', 2, true);
SELECT pg_catalog.setval('public.recording_pauses_id_seq', 2, true);
ALTER TABLE ONLY public.account_limits
    ADD CONSTRAINT account_limits_pkey PRIMARY KEY (user_id);
ALTER TABLE ONLY public.api_keys
    ADD CONSTRAINT api_keys_hash_key UNIQUE (hash);
ALTER TABLE ONLY public.api_keys
    ADD CONSTRAINT api_keys_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.attendance
    ADD CONSTRAINT attendance_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.audit_log
    ADD CONSTRAINT audit_log_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.blocked_viewers
    ADD CONSTRAINT blocked_viewers_pkey PRIMARY KEY (stream_id, user_id);
ALTER TABLE ONLY public.broadcasts
    ADD CONSTRAINT broadcasts_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.claims
    ADD CONSTRAINT claims_pkey PRIMARY KEY (stream_id);
ALTER TABLE ONLY public.clips
    ADD CONSTRAINT clips_code_hash_key UNIQUE (code_hash);
ALTER TABLE ONLY public.clips
    ADD CONSTRAINT clips_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.deliveries
    ADD CONSTRAINT deliveries_pkey PRIMARY KEY (webhook_id, event);
ALTER TABLE ONLY public.downloads
    ADD CONSTRAINT downloads_credential_key UNIQUE (credential);
ALTER TABLE ONLY public.downloads
    ADD CONSTRAINT downloads_pkey PRIMARY KEY (token);
ALTER TABLE ONLY public.drills
    ADD CONSTRAINT drills_pkey PRIMARY KEY (stream_id);
ALTER TABLE ONLY public.events
    ADD CONSTRAINT events_pkey PRIMARY KEY (seq);
ALTER TABLE ONLY public.former_handles
    ADD CONSTRAINT former_handles_pkey PRIMARY KEY (handle);
ALTER TABLE ONLY public.former_handles
    ADD CONSTRAINT former_handles_user_id_key UNIQUE (user_id);
ALTER TABLE ONLY public.installation
    ADD CONSTRAINT installation_pkey PRIMARY KEY (singleton);
ALTER TABLE ONLY public.mail_queue
    ADD CONSTRAINT mail_queue_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.manager_offers
    ADD CONSTRAINT manager_offers_pkey PRIMARY KEY (stream_id, user_id);
ALTER TABLE ONLY public.merged_views
    ADD CONSTRAINT merged_views_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.node_failures
    ADD CONSTRAINT node_failures_pkey PRIMARY KEY (stream_id, node, service);
ALTER TABLE ONLY public.node_loads
    ADD CONSTRAINT node_loads_pkey PRIMARY KEY (node);
ALTER TABLE ONLY public.nodes
    ADD CONSTRAINT nodes_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.notices
    ADD CONSTRAINT notices_pkey PRIMARY KEY (id);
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
ALTER TABLE ONLY public.password_resets
    ADD CONSTRAINT password_resets_requested_hash_key UNIQUE (requested_hash);
ALTER TABLE ONLY public.pictures
    ADD CONSTRAINT pictures_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.pictures
    ADD CONSTRAINT pictures_stream_id_key UNIQUE (stream_id);
ALTER TABLE ONLY public.pictures
    ADD CONSTRAINT pictures_user_id_key UNIQUE (user_id);
ALTER TABLE ONLY public.problems
    ADD CONSTRAINT problems_pkey PRIMARY KEY (key);
ALTER TABLE ONLY public.reconnects
    ADD CONSTRAINT reconnects_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.recording_batches
    ADD CONSTRAINT recording_batches_pkey PRIMARY KEY (recording_id, batch);
ALTER TABLE ONLY public.recording_captions
    ADD CONSTRAINT recording_captions_pkey PRIMARY KEY (recording_id, language);
ALTER TABLE ONLY public.recording_checks
    ADD CONSTRAINT recording_checks_pkey PRIMARY KEY (recording_id, session_id);
ALTER TABLE ONLY public.recording_copies
    ADD CONSTRAINT recording_copies_pkey PRIMARY KEY (original, copy);
ALTER TABLE ONLY public.recording_edges
    ADD CONSTRAINT recording_edges_pkey PRIMARY KEY (edge);
ALTER TABLE ONLY public.recording_expiry
    ADD CONSTRAINT recording_expiry_pkey PRIMARY KEY (singleton);
ALTER TABLE ONLY public.recording_holes
    ADD CONSTRAINT recording_holes_pkey PRIMARY KEY (recording_id, video, from_ms);
ALTER TABLE ONLY public.recording_pauses
    ADD CONSTRAINT recording_pauses_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.recording_publishes
    ADD CONSTRAINT recording_publishes_pkey PRIMARY KEY (recording_id);
ALTER TABLE ONLY public.recording_retention
    ADD CONSTRAINT recording_retention_pkey PRIMARY KEY (stream_id);
ALTER TABLE ONLY public.recording_spans
    ADD CONSTRAINT recording_spans_pkey PRIMARY KEY (recording_id, from_ms);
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
ALTER TABLE ONLY public.standby_sightings
    ADD CONSTRAINT standby_sightings_pkey PRIMARY KEY (broadcast_id);
ALTER TABLE ONLY public.standbys
    ADD CONSTRAINT standbys_pkey PRIMARY KEY (stream_id);
ALTER TABLE ONLY public.standbys
    ADD CONSTRAINT standbys_session_id_key UNIQUE (session_id);
ALTER TABLE ONLY public.stream_health
    ADD CONSTRAINT stream_health_pkey PRIMARY KEY (stream_id);
ALTER TABLE ONLY public.stream_keys
    ADD CONSTRAINT stream_keys_pkey PRIMARY KEY (hash);
ALTER TABLE ONLY public.stream_managers
    ADD CONSTRAINT stream_managers_pkey PRIMARY KEY (stream_id, user_id);
ALTER TABLE ONLY public.streams
    ADD CONSTRAINT streams_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.tokens
    ADD CONSTRAINT tokens_code_hash_key UNIQUE (code_hash);
ALTER TABLE ONLY public.tokens
    ADD CONSTRAINT tokens_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.usage_ledger
    ADD CONSTRAINT usage_ledger_pkey PRIMARY KEY (account_id, day, stream, kind, region);
ALTER TABLE ONLY public.usage_reports
    ADD CONSTRAINT usage_reports_pkey PRIMARY KEY (edge);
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
CREATE INDEX attendance_of ON public.attendance USING btree (stream_id, viewer_id, started_at);
CREATE INDEX audit_log_actor ON public.audit_log USING btree (actor, id DESC);
CREATE INDEX audit_log_at ON public.audit_log USING btree (at);
CREATE INDEX audit_log_target ON public.audit_log USING btree (target, id DESC);
CREATE INDEX audit_log_terms ON public.audit_log USING gin (public.audit_terms_of(action, target, actor, ip, detail));
CREATE INDEX audit_terms_term ON public.audit_terms USING btree (term);
CREATE INDEX blocked_viewers_user ON public.blocked_viewers USING btree (user_id);
CREATE INDEX broadcasts_at ON public.broadcasts USING btree (started_at DESC, id DESC);
CREATE INDEX broadcasts_interrupted ON public.broadcasts USING btree (stream_id) WHERE interrupted;
CREATE INDEX broadcasts_of ON public.broadcasts USING btree (stream_id, started_at DESC, id DESC);
CREATE INDEX broadcasts_session ON public.broadcasts USING btree (session_id);
CREATE INDEX broadcasts_waiting ON public.broadcasts USING btree (stream_id, reconnect_until) WHERE (reconnect_until IS NOT NULL);
CREATE INDEX claims_client ON public.claims USING btree (node, service, client_id) WHERE (state = 'live'::text);
CREATE INDEX claims_node ON public.claims USING btree (node) WHERE (state <> 'free'::text);
CREATE INDEX claims_reserved ON public.claims USING btree (reserved_until) WHERE (state = 'reserved'::text);
CREATE INDEX claims_session ON public.claims USING btree (session_id) WHERE (session_id IS NOT NULL);
CREATE INDEX clips_of ON public.clips USING btree (stream_id, created_at DESC, id DESC);
CREATE INDEX deliveries_event ON public.deliveries USING btree (event);
CREATE INDEX deliveries_open ON public.deliveries USING btree (webhook_id, state, event) WHERE (state <> 'delivered'::text);
CREATE INDEX events_at ON public.events USING btree (at);
CREATE INDEX events_personal ON public.events USING btree (((data ->> 'stream'::text))) WHERE ((data ?| '{description,metadata,viewer_id}'::text[]) OR ((data ->> 'title'::text) <> 'Deleted stream'::text));
CREATE UNIQUE INDEX events_started ON public.events USING btree (subject) WHERE (type = 'session.started'::text);
CREATE INDEX mail_queue_due ON public.mail_queue USING btree (invitation, due_at) WHERE ((code IS NOT NULL) OR (recipient IS NOT NULL));
CREATE INDEX mail_queue_notice ON public.mail_queue USING btree (notice_id);
CREATE INDEX mail_queue_user ON public.mail_queue USING btree (user_id);
CREATE INDEX manager_offers_user ON public.manager_offers USING btree (user_id);
CREATE INDEX merged_views_view ON public.merged_views USING btree (view_id);
CREATE INDEX notices_of ON public.notices USING btree (stream_id);
CREATE INDEX outputs_of ON public.outputs USING btree (stream_id, created_at);
CREATE INDEX owed_kicks_due ON public.owed_kicks USING btree (next_at);
CREATE INDEX reconnects_broadcast ON public.reconnects USING btree (broadcast_id);
CREATE INDEX reconnects_of ON public.reconnects USING btree (stream_id, resumed_at);
CREATE INDEX recording_copies_copy ON public.recording_copies USING btree (copy);
CREATE INDEX recording_pauses_of ON public.recording_pauses USING btree (stream_id, started_at);
CREATE UNIQUE INDEX recording_pauses_open ON public.recording_pauses USING btree (stream_id) WHERE (ended_at IS NULL);
CREATE INDEX recordings_active ON public.recordings USING btree (started_at) WHERE ((finished_at IS NULL) AND (deleted_at IS NULL));
CREATE INDEX recordings_deleted ON public.recordings USING btree (deleted_at) WHERE (deleted_at IS NOT NULL);
CREATE INDEX recordings_expired ON public.recordings USING btree (expired_at) WHERE ((expired_at IS NOT NULL) AND (deleted_at IS NULL));
CREATE INDEX recordings_expiry ON public.recordings USING btree (stream_id, finished_at) WHERE ((deleted_at IS NULL) AND (NOT keep));
CREATE INDEX recordings_leased ON public.recordings USING btree (edge) WHERE (edge IS NOT NULL);
CREATE INDEX recordings_of ON public.recordings USING btree (stream_id, started_at DESC, id DESC);
CREATE INDEX recordings_parts ON public.recordings USING btree (part_of) WHERE (part_of IS NOT NULL);
CREATE INDEX recordings_recent ON public.recordings USING btree (COALESCE(stopped_at, 'infinity'::timestamp with time zone)) WHERE (deleted_at IS NULL);
CREATE UNIQUE INDEX recordings_running ON public.recordings USING btree (stream_id) WHERE (stopped_at IS NULL);
CREATE INDEX recordings_timeline ON public.recordings USING btree (stream_id, COALESCE(stopped_at, 'infinity'::timestamp with time zone)) WHERE (deleted_at IS NULL);
CREATE INDEX recordings_unfinished ON public.recordings USING btree (started_at) WHERE ((finished_at IS NULL) OR (deleted_at IS NOT NULL));
CREATE INDEX refresh_families_of ON public.refresh_families USING btree (user_id) WHERE (revoked_at IS NULL);
CREATE INDEX refresh_tokens_expiry ON public.refresh_tokens USING btree (expires_at);
CREATE INDEX refresh_tokens_family ON public.refresh_tokens USING btree (family_id);
CREATE INDEX samples_at ON public.samples USING btree (at);
CREATE UNIQUE INDEX secrets_current ON public.secrets USING btree (kind) WHERE (honoured_until IS NULL);
CREATE INDEX sources_edge ON public.sources USING btree (edge);
CREATE INDEX sources_recordings ON public.sources USING gin (recordings);
CREATE UNIQUE INDEX stream_keys_id ON public.stream_keys USING btree (id);
CREATE UNIQUE INDEX stream_keys_main ON public.stream_keys USING btree (stream_id) WHERE ((expires_at IS NULL) AND (name IS NULL));
CREATE INDEX stream_keys_of ON public.stream_keys USING btree (stream_id);
CREATE INDEX stream_managers_user ON public.stream_managers USING btree (user_id);
CREATE INDEX streams_audience ON public.streams USING btree (id) WHERE ((audience IS NOT NULL) AND (deleted_at IS NULL));
CREATE INDEX streams_expected ON public.streams USING btree (starts_at) WHERE (expected_viewers IS NOT NULL);
CREATE INDEX streams_newest ON public.streams USING btree (created_at DESC, id DESC) WHERE (deleted_at IS NULL);
CREATE INDEX streams_of ON public.streams USING btree (owner_id, created_at DESC, id DESC) WHERE (deleted_at IS NULL);
CREATE INDEX streams_scheduled ON public.streams USING btree (starts_at) WHERE ((starts_at IS NOT NULL) AND (deleted_at IS NULL));
CREATE INDEX streams_to_erase ON public.streams USING btree (deleted_at) WHERE ((deleted_at IS NOT NULL) AND (erased_at IS NULL));
CREATE INDEX tokens_expiry ON public.tokens USING btree (expires_at);
CREATE INDEX tokens_of ON public.tokens USING btree (stream_id, created_at DESC, id DESC);
CREATE INDEX tokens_revoked_of ON public.tokens USING btree (stream_id, revoked_at) WHERE (revoked_at IS NOT NULL);
CREATE INDEX tokens_user ON public.tokens USING btree (user_id, stream_id) WHERE (user_id IS NOT NULL);
CREATE INDEX usage_ledger_day ON public.usage_ledger USING btree (day);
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
CREATE TRIGGER events_drill BEFORE INSERT ON public.events FOR EACH ROW EXECUTE FUNCTION public.events_drill();
CREATE TRIGGER events_owner BEFORE INSERT ON public.events FOR EACH ROW EXECUTE FUNCTION public.events_owner();
CREATE TRIGGER events_queued AFTER INSERT ON public.events FOR EACH ROW EXECUTE FUNCTION public.events_queued();
CREATE TRIGGER events_stream_data BEFORE INSERT ON public.events FOR EACH ROW EXECUTE FUNCTION public.events_stream_data();
CREATE TRIGGER recordings_audience BEFORE INSERT ON public.recordings FOR EACH ROW EXECUTE FUNCTION public.recordings_audience();
CREATE TRIGGER recordings_paused AFTER UPDATE OF stopped_at ON public.recordings FOR EACH ROW WHEN (((old.stopped_at IS NULL) AND (new.stopped_at IS NOT NULL) AND (new.next IS NULL))) EXECUTE FUNCTION public.recordings_pauses();
CREATE TRIGGER recordings_private BEFORE INSERT ON public.recordings FOR EACH ROW EXECUTE FUNCTION public.recordings_private();
CREATE TRIGGER recordings_programmes AFTER UPDATE OF private, deleted_at ON public.recordings FOR EACH ROW WHEN (((old.deleted_at IS NULL) AND ((new.deleted_at IS NOT NULL) OR (new.private AND (NOT old.private))))) EXECUTE FUNCTION public.recordings_programmes();
CREATE TRIGGER recordings_ready AFTER UPDATE OF finished_at ON public.recordings FOR EACH ROW WHEN (((old.finished_at IS NULL) AND (new.finished_at IS NOT NULL))) EXECUTE FUNCTION public.recordings_event();
CREATE TRIGGER recordings_resumed AFTER INSERT ON public.recordings FOR EACH ROW WHEN ((new.stopped_at IS NULL)) EXECUTE FUNCTION public.recordings_pauses();
CREATE TRIGGER recordings_unpublished BEFORE UPDATE OF private ON public.recordings FOR EACH ROW WHEN ((new.private AND (NOT old.private))) EXECUTE FUNCTION public.recordings_unpublished();
CREATE TRIGGER stream_health_changed AFTER UPDATE ON public.stream_health FOR EACH ROW WHEN (((old.session_id <> new.session_id) OR ((old.health -> 'status'::text) <> (new.health -> 'status'::text)) OR (jsonb_path_query_array(old.health, '$."warnings"[*]."code"'::jsonpath) <> jsonb_path_query_array(new.health, '$."warnings"[*]."code"'::jsonpath)))) EXECUTE FUNCTION public.stream_health_event();
CREATE TRIGGER stream_health_first AFTER INSERT ON public.stream_health FOR EACH ROW EXECUTE FUNCTION public.stream_health_event();
CREATE TRIGGER streams_go_live BEFORE UPDATE OF rehearsal ON public.streams FOR EACH ROW WHEN ((old.rehearsal AND (NOT new.rehearsal))) EXECUTE FUNCTION public.streams_go_live();
CREATE TRIGGER streams_listed_since BEFORE UPDATE OF audience ON public.streams FOR EACH ROW EXECUTE FUNCTION public.streams_listed_since();
CREATE TRIGGER streams_periods BEFORE UPDATE OF audience, review_recordings ON public.streams FOR EACH ROW EXECUTE FUNCTION public.streams_periods();
CREATE TRIGGER streams_picture_deleted AFTER UPDATE OF deleted_at ON public.streams FOR EACH ROW WHEN ((new.deleted_at IS NOT NULL)) EXECUTE FUNCTION public.streams_picture_deleted();
CREATE TRIGGER streams_private_media BEFORE UPDATE OF visibility ON public.streams FOR EACH ROW WHEN (((old.visibility = 'private'::text) AND (new.visibility <> 'private'::text))) EXECUTE FUNCTION public.streams_private_media();
CREATE TRIGGER streams_programmes AFTER UPDATE OF visibility ON public.streams FOR EACH ROW WHEN (((new.visibility = 'private'::text) <> (old.visibility = 'private'::text))) EXECUTE FUNCTION public.streams_programmes();
CREATE TRIGGER streams_record_changed AFTER UPDATE OF record ON public.streams FOR EACH ROW WHEN ((old.record <> new.record)) EXECUTE FUNCTION public.streams_record_changed();
CREATE TRIGGER streams_recordings_deleted AFTER UPDATE OF deleted_at ON public.streams FOR EACH ROW WHEN ((new.deleted_at IS NOT NULL)) EXECUTE FUNCTION public.streams_recordings_deleted();
CREATE TRIGGER streams_recordings_private AFTER UPDATE OF visibility ON public.streams FOR EACH ROW WHEN (((new.visibility = 'private'::text) AND (old.visibility <> 'private'::text))) EXECUTE FUNCTION public.streams_recordings_private();
CREATE TRIGGER streams_rehearsal AFTER UPDATE OF rehearsal ON public.streams FOR EACH ROW WHEN ((old.rehearsal <> new.rehearsal)) EXECUTE FUNCTION public.streams_rehearsal();
CREATE TRIGGER streams_review AFTER UPDATE OF review_recordings ON public.streams FOR EACH ROW WHEN ((new.review_recordings AND (NOT old.review_recordings))) EXECUTE FUNCTION public.streams_review();
CREATE TRIGGER track_copies AFTER INSERT OR UPDATE ON public.claims FOR EACH ROW WHEN ((new.state = 'live'::text)) EXECUTE FUNCTION public.track_copies();
CREATE TRIGGER track_copies AFTER INSERT ON public.recordings FOR EACH ROW EXECUTE FUNCTION public.track_copies();
CREATE TRIGGER track_copies AFTER INSERT OR UPDATE OF recordings ON public.sources FOR EACH ROW EXECUTE FUNCTION public.track_copies();
CREATE TRIGGER users_email_claimed BEFORE UPDATE OF email ON public.users FOR EACH ROW WHEN ((lower(new.email) <> lower(old.email))) EXECUTE FUNCTION public.users_email_claimed();
CREATE TRIGGER users_handle BEFORE INSERT OR UPDATE ON public.users FOR EACH ROW WHEN ((new.handle IS NULL)) EXECUTE FUNCTION public.users_handle();
CREATE TRIGGER users_token_names AFTER DELETE ON public.users FOR EACH ROW EXECUTE FUNCTION public.users_token_names();
CREATE TRIGGER view_totals_delete AFTER DELETE ON public.views REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION public.view_totals_apply('-1');
CREATE TRIGGER view_totals_insert AFTER INSERT ON public.views REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION public.view_totals_apply('1');
CREATE TRIGGER view_totals_update_new AFTER UPDATE ON public.views REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION public.view_totals_apply('1');
CREATE TRIGGER view_totals_update_old AFTER UPDATE ON public.views REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION public.view_totals_apply('-1');
CREATE TRIGGER views_ended AFTER INSERT ON public.views FOR EACH ROW EXECUTE FUNCTION public.views_event();
ALTER TABLE ONLY public.account_limits
    ADD CONSTRAINT account_limits_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.api_keys
    ADD CONSTRAINT api_keys_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.attendance
    ADD CONSTRAINT attendance_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.blocked_viewers
    ADD CONSTRAINT blocked_viewers_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.blocked_viewers
    ADD CONSTRAINT blocked_viewers_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.broadcasts
    ADD CONSTRAINT broadcasts_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.claims
    ADD CONSTRAINT claims_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.clips
    ADD CONSTRAINT clips_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.deliveries
    ADD CONSTRAINT deliveries_event_fkey FOREIGN KEY (event) REFERENCES public.events(seq) ON DELETE CASCADE;
ALTER TABLE ONLY public.deliveries
    ADD CONSTRAINT deliveries_webhook_id_fkey FOREIGN KEY (webhook_id) REFERENCES public.webhooks(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.drills
    ADD CONSTRAINT drills_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.former_handles
    ADD CONSTRAINT former_handles_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.mail_queue
    ADD CONSTRAINT mail_queue_notice_id_fkey FOREIGN KEY (notice_id) REFERENCES public.notices(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.mail_queue
    ADD CONSTRAINT mail_queue_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.manager_offers
    ADD CONSTRAINT manager_offers_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.manager_offers
    ADD CONSTRAINT manager_offers_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.merged_views
    ADD CONSTRAINT merged_views_view_id_fkey FOREIGN KEY (view_id) REFERENCES public.views(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.node_failures
    ADD CONSTRAINT node_failures_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.notices
    ADD CONSTRAINT notices_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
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
ALTER TABLE ONLY public.recording_captions
    ADD CONSTRAINT recording_captions_recording_id_fkey FOREIGN KEY (recording_id) REFERENCES public.recordings(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_checks
    ADD CONSTRAINT recording_checks_recording_id_fkey FOREIGN KEY (recording_id) REFERENCES public.recordings(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_copies
    ADD CONSTRAINT recording_copies_copy_fkey FOREIGN KEY (copy) REFERENCES public.recordings(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_copies
    ADD CONSTRAINT recording_copies_original_fkey FOREIGN KEY (original) REFERENCES public.recordings(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_holes
    ADD CONSTRAINT recording_holes_recording_id_fkey FOREIGN KEY (recording_id) REFERENCES public.recordings(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_pauses
    ADD CONSTRAINT recording_pauses_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_publishes
    ADD CONSTRAINT recording_publishes_recording_id_fkey FOREIGN KEY (recording_id) REFERENCES public.recordings(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_retention
    ADD CONSTRAINT recording_retention_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.recording_spans
    ADD CONSTRAINT recording_spans_recording_id_fkey FOREIGN KEY (recording_id) REFERENCES public.recordings(id) ON DELETE CASCADE;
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
ALTER TABLE ONLY public.standby_sightings
    ADD CONSTRAINT standby_sightings_broadcast_id_fkey FOREIGN KEY (broadcast_id) REFERENCES public.broadcasts(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.standbys
    ADD CONSTRAINT standbys_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.stream_health
    ADD CONSTRAINT stream_health_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.stream_keys
    ADD CONSTRAINT stream_keys_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id);
ALTER TABLE ONLY public.stream_managers
    ADD CONSTRAINT stream_managers_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.stream_managers
    ADD CONSTRAINT stream_managers_user_id_fkey FOREIGN KEY (user_id) REFERENCES public.users(id) ON DELETE CASCADE;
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

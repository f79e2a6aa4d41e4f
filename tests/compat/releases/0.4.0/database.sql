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
                s.visibility <> 'private' OR s.audience -> 'signed_in' = 'true'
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
    CONSTRAINT recordings_missing_track_check CHECK ((missing_track = ANY (ARRAY['video_missing'::text, 'audio_missing'::text]))),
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
    SELECT elapsed_ms - min(position_ms) + sum(least(greatest(position_ms - begin_ms, 0), duration_ms)) INTO shift_ms FROM (
        SELECT id, duration_ms, sum(duration_ms) OVER (ORDER BY place) - duration_ms AS begin_ms,
               CASE WHEN programme.repeats THEN elapsed_ms % greatest(sum(duration_ms) OVER (), 1) ELSE elapsed_ms END AS position_ms
        FROM unnest(programme.recordings) WITH ORDINALITY AS listed (id, place) JOIN recordings USING (id)
    ) slots WHERE id = recording;
    UPDATE sources SET start_at = start_at + shift_ms * interval '1 millisecond', recordings = array_remove(recordings, recording),
        consented = array_remove(consented, recording), withdrawn = withdrawn || recording
    WHERE id = source;
END $$;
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
CREATE TABLE public.downloads (
    token uuid DEFAULT gen_random_uuid() NOT NULL,
    credential uuid NOT NULL,
    requested_at timestamp with time zone DEFAULT now() NOT NULL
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
    watch_only boolean DEFAULT false NOT NULL,
    sso_groups text[] DEFAULT '{}'::text[] NOT NULL,
    email_claimed_at timestamp with time zone DEFAULT now(),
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
COPY public.api_keys (id, user_id, hash, name, scopes, created_at, last_used_at) FROM stdin;
e7ca21df-2a3a-4c1c-9760-7278f7d28ce0	a3f41614-f448-4f52-d674-41d0d7298744	bbf7dc39339e24515271b0aa6857a2479021f0c0e5adffea40bc81794fe18d0f	Script	{streams:read}	2026-12-31 19:31:42.575533+00	\N
\.
COPY public.attendance (id, stream_id, viewer_id, user_id, replay, started_at, ended_at) FROM stdin;
1	32cdgkb8s9oh	user:6f687b8f395dadc36033ff0d2aea3b49	6f687b8f-395d-adc3-6033-ff0d2aea3b49	t	2026-12-31 19:33:36.950166+00	2026-12-31 19:33:39.950166+00
\.
COPY public.audit_log (id, at, actor, action, target, ip, detail) FROM stdin;
1	2026-12-31 19:31:36.121404+00	\N	node.enrol	node/node-0	\N	{"by": "NODES_BOOTSTRAP"}
2	2026-12-31 19:31:36.605221+00	\N	user.make_admin	user/26cb14d4e1acfaf0970fdbc6c16a376c	\N	{}
3	2026-12-31 19:31:39.558208+00	a3f41614-f448-4f52-d674-41d0d7298744	user.register	user/a3f41614f4484f52d67441d0d7298744	127.0.0.1	{}
4	2026-12-31 19:31:39.743608+00	f44c9b08-6645-80bc-06b3-4e4e81c95f41	user.register	user/f44c9b08664580bc06b34e4e81c95f41	127.0.0.1	{}
5	2026-12-31 19:31:39.892955+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	user.register	user/d268861e46764a42d3ed9fb9b6e065ed	127.0.0.1	{}
6	2026-12-31 19:31:40.051263+00	a02856eb-383b-2989-c703-ee430f689777	user.register	user/a02856eb383b2989c703ee430f689777	127.0.0.1	{}
7	2026-12-31 19:31:40.277199+00	6f687b8f-395d-adc3-6033-ff0d2aea3b49	user.register	user/6f687b8f395dadc36033ff0d2aea3b49	127.0.0.1	{}
8	2026-12-31 19:31:40.417743+00	e91c956b-aa21-7fcb-6563-fb085feddb81	user.register	user/e91c956baa217fcb6563fb085feddb81	127.0.0.1	{}
9	2026-12-31 19:31:40.598719+00	b678f63d-9b26-db93-58b3-fe0b277de5e1	user.register	user/b678f63d9b26db9358b3fe0b277de5e1	127.0.0.1	{}
10	2026-12-31 19:31:40.909227+00	\N	user.make_admin	user/a3f41614f4484f52d67441d0d7298744	\N	{}
11	2026-12-31 19:31:41.242079+00	a3f41614-f448-4f52-d674-41d0d7298744	user.login	user/a3f41614f4484f52d67441d0d7298744	127.0.0.1	{}
12	2026-12-31 19:31:41.381841+00	f44c9b08-6645-80bc-06b3-4e4e81c95f41	user.login	user/f44c9b08664580bc06b34e4e81c95f41	127.0.0.1	{}
13	2026-12-31 19:31:41.655945+00	f44c9b08-6645-80bc-06b3-4e4e81c95f41	user.enable_totp	user/f44c9b08664580bc06b34e4e81c95f41	127.0.0.1	{}
14	2026-12-31 19:31:41.708252+00	a3f41614-f448-4f52-d674-41d0d7298744	user.change_handle	user/a3f41614f4484f52d67441d0d7298744	127.0.0.1	{"handle": "renamed"}
15	2026-12-31 19:31:42.111783+00	a3f41614-f448-4f52-d674-41d0d7298744	user.change_profile	user/a3f41614f4484f52d67441d0d7298744	127.0.0.1	{"picture": true}
16	2026-12-31 19:31:42.505813+00	a3f41614-f448-4f52-d674-41d0d7298744	user.login	user/a3f41614f4484f52d67441d0d7298744	127.0.0.1	{}
17	2026-12-31 19:31:42.575533+00	a3f41614-f448-4f52-d674-41d0d7298744	user.create_api_key	user/a3f41614f4484f52d67441d0d7298744	127.0.0.1	{"key": "e7ca21df-2a3a-4c1c-9760-7278f7d28ce0", "name": "Script", "scopes": ["streams:read"]}
18	2026-12-31 19:31:42.624017+00	a3f41614-f448-4f52-d674-41d0d7298744	user.create	user/2dfc741b9f473ccc74d7e6f1c20ec2cc	127.0.0.1	{"role": "user"}
19	2026-12-31 19:31:42.886056+00	a3f41614-f448-4f52-d674-41d0d7298744	user.login	user/a3f41614f4484f52d67441d0d7298744	127.0.0.1	{}
20	2026-12-31 19:31:42.933069+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create	stream/x9rwn62tqejg	127.0.0.1	{"title": "Évening show", "visibility": "private"}
21	2026-12-31 19:31:43.021854+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create	stream/0fgdyx4lp8ro	127.0.0.1	{"title": "RTMP copy", "visibility": "public"}
22	2026-12-31 19:31:43.103636+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create	stream/uubie3gm66h8	127.0.0.1	{"title": "SRT copy", "visibility": "public"}
23	2026-12-31 19:31:43.181795+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.set_srt_passphrase	stream/uubie3gm66h8	127.0.0.1	{}
24	2026-12-31 19:31:43.238901+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create_output	stream/x9rwn62tqejg	127.0.0.1	{"host": "127.0.0.1", "name": "SRT"}
25	2026-12-31 19:31:43.300734+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create_output	stream/x9rwn62tqejg	127.0.0.1	{"host": "127.0.0.1", "name": "RTMP"}
26	2026-12-31 19:31:43.352305+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.update	stream/x9rwn62tqejg	127.0.0.1	{"title": null, "fields": ["description", "latency", "metadata"], "visibility": null}
27	2026-12-31 19:31:43.499868+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create_key	stream/x9rwn62tqejg	127.0.0.1	{"key": "5515743e-1f06-4c26-a26f-0e9f5ff7a5f6", "name": "Studio"}
28	2026-12-31 19:31:43.562703+00	a3f41614-f448-4f52-d674-41d0d7298744	user.set_quota	user/a3f41614f4484f52d67441d0d7298744	127.0.0.1	{"restreams": 4, "ingest_kbps": 20000, "live_streams": 9, "stored_bytes": 5000000000, "transcoded_streams": 2}
29	2026-12-31 19:31:43.610472+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.set_srt_passphrase	stream/x9rwn62tqejg	127.0.0.1	{}
30	2026-12-31 19:31:43.641647+00	a3f41614-f448-4f52-d674-41d0d7298744	webhook.create	webhook/4d5fa2e7-5570-4e32-bf84-452e99bf1f65	127.0.0.1	{"host": "127.0.0.1", "events": ["stream.live", "stream.ended", "stream.encoder_changed", "session.started", "session.ended", "recording.ready"], "enabled": true}
31	2026-12-31 19:31:43.716022+00	a3f41614-f448-4f52-d674-41d0d7298744	link.create	stream/x9rwn62tqejg	127.0.0.1	{"token": "ecf38dd59d4a20d062ec985761375f6c", "action": "play", "single_use": false, "ttl_seconds": 86400}
32	2026-12-31 19:31:59.621792+00	a3f41614-f448-4f52-d674-41d0d7298744	recording.publish	stream/x9rwn62tqejg	127.0.0.1	{"title": "Trailer", "recording": "ccfe7b29338e44319eb351d63324a970"}
33	2026-12-31 19:32:33.200203+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create	stream/1c3cie4hu1bm	127.0.0.1	{"title": "Camera", "visibility": "public"}
34	2026-12-31 19:32:33.236116+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create	stream/7n38kxmgcame	127.0.0.1	{"title": "Rerun", "visibility": "public"}
35	2026-12-31 19:32:33.313823+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.set_source	stream/1c3cie4hu1bm	127.0.0.1	{"mode": "on_demand", "backup": false, "server": "http://127.83.0.1:18554", "recordings": 0, "private_recordings": []}
36	2026-12-31 19:32:33.362165+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.set_source	stream/7n38kxmgcame	127.0.0.1	{"mode": "always", "backup": false, "server": null, "recordings": 1, "private_recordings": ["ccfe7b29338e44319eb351d63324a970"]}
37	2026-12-31 19:32:33.389938+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create	stream/o8m4s6mjtxe9	127.0.0.1	{"title": "Encore", "visibility": "private"}
38	2026-12-31 19:32:33.449804+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.set_source	stream/o8m4s6mjtxe9	127.0.0.1	{"mode": "always", "backup": false, "server": null, "recordings": 1, "private_recordings": []}
39	2026-12-31 19:32:35.67206+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.delete_source	stream/o8m4s6mjtxe9	127.0.0.1	{}
40	2026-12-31 19:32:39.805588+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	user.login	user/d268861e46764a42d3ed9fb9b6e065ed	127.0.0.1	{}
41	2026-12-31 19:32:39.893256+00	6f687b8f-395d-adc3-6033-ff0d2aea3b49	user.login	user/6f687b8f395dadc36033ff0d2aea3b49	127.0.0.1	{}
42	2026-12-31 19:32:39.909646+00	a3f41614-f448-4f52-d674-41d0d7298744	user.update	user/6f687b8f395dadc36033ff0d2aea3b49	127.0.0.1	{"role": null, "disabled": null, "watch_only": true}
43	2026-12-31 19:32:39.944704+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	stream.create	stream/32cdgkb8s9oh	127.0.0.1	{"title": "Town hall", "visibility": "private"}
44	2026-12-31 19:32:40.270855+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	stream.add_manager	stream/32cdgkb8s9oh	127.0.0.1	{"user": "a02856eb383b2989c703ee430f689777"}
45	2026-12-31 19:32:40.347979+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	stream.set_retention	stream/32cdgkb8s9oh	127.0.0.1	{"days": 30, "max_bytes": 1000000000}
46	2026-12-31 19:32:40.55273+00	e91c956b-aa21-7fcb-6563-fb085feddb81	user.login	user/e91c956baa217fcb6563fb085feddb81	127.0.0.1	{}
47	2026-12-31 19:32:40.599473+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	stream.revoke_viewer	stream/32cdgkb8s9oh	127.0.0.1	{"user": "e91c956baa217fcb6563fb085feddb81", "tokens": 0}
48	2026-12-31 19:32:40.728096+00	a02856eb-383b-2989-c703-ee430f689777	user.login	user/a02856eb383b2989c703ee430f689777	127.0.0.1	{}
49	2026-12-31 19:32:40.751663+00	a02856eb-383b-2989-c703-ee430f689777	link.create	stream/32cdgkb8s9oh	127.0.0.1	{"token": "6775657374d2de79cdea3dd28ca63b82", "action": "play", "single_use": false, "ttl_seconds": 31625999}
50	2026-12-31 19:32:41.445819+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	stream.go_live	stream/32cdgkb8s9oh	127.0.0.1	{"title": null, "fields": ["rehearsal"], "visibility": null}
51	2026-12-31 19:33:39.692702+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	recording.upload_captions	stream/32cdgkb8s9oh	127.0.0.1	{"title": "Town hall", "language": "de", "recording": "05e87e02db2d4a0f833988528ee16728"}
52	2026-12-31 19:33:39.721523+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	stream.publish_replay	stream/32cdgkb8s9oh	127.0.0.1	{"to_ms": 5000, "from_ms": 2000, "recording": "05e87e02db2d4a0f833988528ee16728"}
56	2026-12-31 19:33:41.358473+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	stream.set_srt_passphrase	stream/1c14a74q0vky	127.0.0.1	{}
53	2026-12-31 19:33:39.852781+00	6f687b8f-395d-adc3-6033-ff0d2aea3b49	user.login	user/6f687b8f395dadc36033ff0d2aea3b49	127.0.0.1	{}
54	2026-12-31 19:33:41.268939+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	stream.create	stream/98ty68vw8p38	127.0.0.1	{"title": "Dress rehearsal", "visibility": "public"}
55	2026-12-31 19:33:41.315991+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	stream.create	stream/1c14a74q0vky	127.0.0.1	{"title": "HEVC", "visibility": "public"}
57	2026-12-31 19:34:09.68637+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	stream.set_retention	stream/1c14a74q0vky	127.0.0.1	{"days": 30, "max_bytes": 1000000000}
58	2026-12-31 19:34:09.785803+00	d268861e-4676-4a42-d3ed-9fb9b6e065ed	recording.keep	stream/1c14a74q0vky	127.0.0.1	{"title": "HEVC", "recording": "a3213dce2c364953b218199ee024a848"}
59	2026-12-31 19:34:09.988355+00	a3f41614-f448-4f52-d674-41d0d7298744	token.issue	stream/1c14a74q0vky	127.0.0.1	{"token": "707265766965773c358fe9bb8b184c84", "action": "play", "single_use": false, "ttl_seconds": 60}
60	2026-12-31 19:34:10.78086+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create	stream/8krxd5emftfg	127.0.0.1	{"title": "keystone drill", "visibility": "private"}
61	2026-12-31 19:34:10.899078+00	a3f41614-f448-4f52-d674-41d0d7298744	stream.create	stream/g6gk85kjr9cr	127.0.0.1	{"title": "Stalled", "visibility": "public"}
\.
COPY public.audit_terms (term) FROM stdin;
node.enrol
node/node-0
user.make_admin
user/26cb14d4e1acfaf0970fdbc6c16a376c
127.0.0.1
user.register
user/a3f41614f4484f52d67441d0d7298744
user/f44c9b08664580bc06b34e4e81c95f41
user/d268861e46764a42d3ed9fb9b6e065ed
user/a02856eb383b2989c703ee430f689777
user/6f687b8f395dadc36033ff0d2aea3b49
user/e91c956baa217fcb6563fb085feddb81
user/b678f63d9b26db9358b3fe0b277de5e1
user.login
user.enable_totp
user.change_handle
user.change_profile
user.create_api_key
user.create
user/2dfc741b9f473ccc74d7e6f1c20ec2cc
stream.create
stream/x9rwn62tqejg
stream/0fgdyx4lp8ro
stream/uubie3gm66h8
stream.set_srt_passphrase
stream.create_output
stream.update
stream.create_key
user.set_quota
webhook.create
webhook/4d5fa2e7-5570-4e32-bf84-452e99bf1f65
link.create
recording.publish
stream/1c3cie4hu1bm
stream/7n38kxmgcame
stream.set_source
stream/o8m4s6mjtxe9
stream.delete_source
user.update
stream/32cdgkb8s9oh
stream.add_manager
stream.set_retention
stream.revoke_viewer
stream.go_live
recording.upload_captions
stream.publish_replay
stream/98ty68vw8p38
stream/1c14a74q0vky
recording.keep
token.issue
stream/8krxd5emftfg
stream/g6gk85kjr9cr
\.
COPY public.blocked_viewers (stream_id, user_id, added_at) FROM stdin;
32cdgkb8s9oh	e91c956b-aa21-7fcb-6563-fb085feddb81	2026-12-31 19:32:40.599473+00
\.
COPY public.broadcasts (id, stream_id, node, epoch, protocol, session_id, started_at, ended_at, reason, peak_viewers, stream_key, public, interrupted, reconnect_until, ended_epoch, backup) FROM stdin;
01a2cd96-3a4b-7132-b89e-bdd9eb09d585	x9rwn62tqejg	node-0	2	rtmp	f712b5a7-1432-bdc4-05bc-2a4d9a40c1ee	2026-12-31 19:31:44.337971+00	2026-12-31 19:31:59.899418+00	client_left	1	01060e502d03fc1750d03fe6f26a24b21529b7ba8c1f7fe29e49685773e2b71a	f	f	2026-12-31 19:32:19.899418+00	2	t
01a2cd96-3c65-73bc-a5ab-427303b564c9	0fgdyx4lp8ro	node-0	2	rtmp	bdae8f8c-7596-7c67-4397-e5b6c4c20942	2026-12-31 19:31:44.878434+00	2026-12-31 19:32:21.460745+00	client_left	0	2e5861990c3bc21ace4b6d0d445934722c4c6ae5f45cbd271cc2b7b225248e68	t	f	2026-12-31 19:32:41.460745+00	2	f
01a2cd96-3d4d-76e4-a185-7c498b01f706	uubie3gm66h8	node-0	1	srt	24b0265d-60ef-85ef-a4b2-9f72335b1312	2026-12-31 19:31:45.105848+00	2026-12-31 19:32:10.475237+00	connection_lost	0	81eede9cfe287a10589cf35a96ff63d1a248fd94cfa6d6890b59b56d914938fe	t	f	2026-12-31 19:32:30.475237+00	1	f
01a2cd96-fb83-7d8c-b0a6-ca23ba607641	o8m4s6mjtxe9	node-0	1	rtmp	5b4cdadf-bf7b-bce6-8c98-aba638b30713	2026-12-31 19:32:33.801984+00	2026-12-31 19:32:35.682483+00	kicked	0	12db9f9d9066741cdde110197b857a841375987dd1ce054c4084a3d3c589294b	f	f	2026-12-31 19:32:35.682483+00	1	f
01a2cd97-186e-7d63-923d-225d26566b39	32cdgkb8s9oh	node-0	1	rtmp	1eb4a1d3-195e-03ff-fc03-e95b072b69c3	2026-12-31 19:32:41.201711+00	2026-12-31 19:32:50.478444+00	client_left	0	7f6eb283ce178f03b43f2bd7998fbfdf474d5ad04b7340632b9852beac307429	f	f	2026-12-31 19:33:10.478444+00	1	f
01a2cd97-9934-7ecf-b8d9-b2e69af75fdb	32cdgkb8s9oh	node-0	2	rtmp	03669f84-5f71-6f2e-d25d-e9979795e464	2026-12-31 19:33:14.164731+00	2026-12-31 19:33:16.806959+00	client_left	0	7f6eb283ce178f03b43f2bd7998fbfdf474d5ad04b7340632b9852beac307429	f	f	2026-12-31 19:33:36.806959+00	2	f
01a2cd98-0527-7b54-9e48-fce3963dc459	1c14a74q0vky	node-0	1	srt	85db66d3-7c3c-48f3-99ed-a862260b7821	2026-12-31 19:33:41.801365+00	2026-12-31 19:33:45.658758+00	client_left	0	2a55efc601038a07475f13aefc5522537b9dcb3bcfc870daee37918d002a9030	t	f	2026-12-31 19:34:05.658758+00	1	f
01a2cd98-79ad-7f65-a1f9-92ae6507e80c	g6gk85kjr9cr	node-0	1	rtmp	a3dc2948-f6b4-e3ec-9b7c-156af614d1ac	2026-12-31 19:34:11.633101+00	2026-12-31 19:34:15.104063+00	client_left	0	92f601859ec3d147284496721282f0e79ee1f6719608e99c2c1fd67d87977463	t	f	2026-12-31 19:34:35.104063+00	1	f
\.
COPY public.claims (stream_id, epoch, state, session_id, node, service, client_id, edge, protocol, client_ip, credential_kind, credential, broadcast_id, reserved_until, since, backup_session, silent_session, silent_since, ending_epoch) FROM stdin;
x9rwn62tqejg	2	free	f712b5a7-1432-bdc4-05bc-2a4d9a40c1ee	node-0	n45h9mup	0uy5t7v6	edge-bf1lm967	rtmp	127.0.0.1	stream_key	01060e502d03fc1750d03fe6f26a24b21529b7ba8c1f7fe29e49685773e2b71a	\N	\N	2026-12-31 19:31:59.899418+00	f712b5a7-1432-bdc4-05bc-2a4d9a40c1ee	\N	\N	2
32cdgkb8s9oh	2	free	03669f84-5f71-6f2e-d25d-e9979795e464	node-0	n45h9mup	ep1y2129	edge-bf1lm967	rtmp	127.0.0.1	stream_key	7f6eb283ce178f03b43f2bd7998fbfdf474d5ad04b7340632b9852beac307429	\N	\N	2026-12-31 19:33:16.806959+00	\N	\N	\N	2
uubie3gm66h8	1	free	24b0265d-60ef-85ef-a4b2-9f72335b1312	node-0	n45h9mup	1p730ki6	edge-bf1lm967	srt	127.0.0.1	stream_key	81eede9cfe287a10589cf35a96ff63d1a248fd94cfa6d6890b59b56d914938fe	\N	\N	2026-12-31 19:32:10.475237+00	\N	24b0265d-60ef-85ef-a4b2-9f72335b1312	2026-12-31 19:32:00.145968+00	1
1c14a74q0vky	1	free	85db66d3-7c3c-48f3-99ed-a862260b7821	node-0	n45h9mup	b7m998ml	edge-bf1lm967	srt	127.0.0.1	stream_key	2a55efc601038a07475f13aefc5522537b9dcb3bcfc870daee37918d002a9030	\N	\N	2026-12-31 19:33:45.658758+00	\N	\N	\N	1
0fgdyx4lp8ro	2	free	bdae8f8c-7596-7c67-4397-e5b6c4c20942	node-0	n45h9mup	40826gv2	edge-bf1lm967	rtmp	127.0.0.1	stream_key	2e5861990c3bc21ace4b6d0d445934722c4c6ae5f45cbd271cc2b7b225248e68	\N	\N	2026-12-31 19:32:21.460745+00	\N	bdae8f8c-7596-7c67-4397-e5b6c4c20942	2026-12-31 19:32:11.41617+00	2
o8m4s6mjtxe9	1	free	\N	node-0	n45h9mup	f189w806	edge-bf1lm967	rtmp	0.0.0.0	stream_key	12db9f9d9066741cdde110197b857a841375987dd1ce054c4084a3d3c589294b	\N	\N	2026-12-31 19:32:35.682483+00	\N	\N	\N	\N
g6gk85kjr9cr	1	free	a3dc2948-f6b4-e3ec-9b7c-156af614d1ac	node-0	n45h9mup	j055wfjl	edge-bf1lm967	rtmp	127.0.0.1	stream_key	92f601859ec3d147284496721282f0e79ee1f6719608e99c2c1fd67d87977463	\N	\N	2026-12-31 19:34:15.104063+00	\N	\N	\N	1
\.
COPY public.deliveries (webhook_id, event, state, tries, since, next_at, tried_at, status, error) FROM stdin;
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	2	delivered	1	2026-12-31 19:31:44.337971+00	2026-12-31 19:31:47.320469+00	2026-12-31 19:31:45.320469+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	3	delivered	1	2026-12-31 19:31:44.878434+00	2026-12-31 19:31:47.322066+00	2026-12-31 19:31:45.322066+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	4	delivered	1	2026-12-31 19:31:45.105848+00	2026-12-31 19:31:47.328273+00	2026-12-31 19:31:45.328273+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	5	delivered	1	2026-12-31 19:31:46.214901+00	2026-12-31 19:31:49.233943+00	2026-12-31 19:31:47.233943+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	6	delivered	1	2026-12-31 19:31:48.474857+00	2026-12-31 19:31:51.21483+00	2026-12-31 19:31:49.21483+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	7	delivered	1	2026-12-31 19:31:51.226594+00	2026-12-31 19:31:54.236389+00	2026-12-31 19:31:52.236389+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	8	delivered	1	2026-12-31 19:31:55.424391+00	2026-12-31 19:31:58.233737+00	2026-12-31 19:31:56.233737+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	9	delivered	1	2026-12-31 19:31:59.427755+00	2026-12-31 19:32:02.240749+00	2026-12-31 19:32:00.240749+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	10	delivered	1	2026-12-31 19:31:59.899418+00	2026-12-31 19:32:02.268793+00	2026-12-31 19:32:00.268793+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	11	delivered	1	2026-12-31 19:32:21.460745+00	2026-12-31 19:32:24.261485+00	2026-12-31 19:32:22.261485+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	12	delivered	1	2026-12-31 19:32:31.248752+00	2026-12-31 19:32:34.270056+00	2026-12-31 19:32:32.270056+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	13	delivered	1	2026-12-31 19:32:33.801984+00	2026-12-31 19:32:36.258485+00	2026-12-31 19:32:34.258485+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	14	delivered	1	2026-12-31 19:32:35.682483+00	2026-12-31 19:32:38.259131+00	2026-12-31 19:32:36.259131+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	15	delivered	1	2026-12-31 19:32:39.414934+00	2026-12-31 19:32:42.29583+00	2026-12-31 19:32:40.29583+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	16	delivered	1	2026-12-31 19:32:41.201711+00	2026-12-31 19:32:43.305536+00	2026-12-31 19:32:41.305536+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	17	delivered	1	2026-12-31 19:32:50.478444+00	2026-12-31 19:32:53.2786+00	2026-12-31 19:32:51.2786+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	18	delivered	1	2026-12-31 19:33:13.416065+00	2026-12-31 19:33:16.279586+00	2026-12-31 19:33:14.279586+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	19	delivered	1	2026-12-31 19:33:14.164731+00	2026-12-31 19:33:16.292642+00	2026-12-31 19:33:14.292642+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	20	delivered	1	2026-12-31 19:33:16.806959+00	2026-12-31 19:33:19.290783+00	2026-12-31 19:33:17.290783+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	21	delivered	1	2026-12-31 19:33:39.417034+00	2026-12-31 19:33:42.291673+00	2026-12-31 19:33:40.291673+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	22	delivered	1	2026-12-31 19:33:41.801365+00	2026-12-31 19:33:44.300056+00	2026-12-31 19:33:42.300056+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	23	delivered	1	2026-12-31 19:33:45.658758+00	2026-12-31 19:33:48.297161+00	2026-12-31 19:33:46.297161+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	24	delivered	1	2026-12-31 19:34:09.453124+00	2026-12-31 19:34:12.38874+00	2026-12-31 19:34:10.38874+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	25	delivered	1	2026-12-31 19:34:11.633101+00	2026-12-31 19:34:14.308523+00	2026-12-31 19:34:12.308523+00	204	\N
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	26	delivered	1	2026-12-31 19:34:15.104063+00	2026-12-31 19:34:17.336995+00	2026-12-31 19:34:15.336995+00	204	\N
\.
COPY public.downloads (token, credential, requested_at) FROM stdin;
d4c57bdf-0423-4346-a8d7-ba58eeed0d0a	9ef920d1-0a62-d1cd-e59a-ca175b5ebd14	2026-12-31 19:33:39.995414+00
\.
COPY public.drills (stream_id) FROM stdin;
8krxd5emftfg
\.
COPY public.events (seq, id, at, type, subject, data, owner_id) FROM stdin;
1	7a987c5d-2eb4-4517-b33f-386fa5a66b30	2026-12-31 19:31:40.169887+00	node.up	node/node-0	{"node": "node-0"}	\N
2	1955e302-40ac-4df7-a4dc-32b2936f246b	2026-12-31 19:31:44.337971+00	stream.live	stream/x9rwn62tqejg	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "Évening show", "stream": "x9rwn62tqejg", "metadata": {"room": "7"}, "protocol": "rtmp", "broadcast": "01a2cd963a4b7132b89ebdd9eb09d585", "started_at": "2026-12-31T19:31:44.337971Z", "description": "Live from Zürich"}	a3f41614-f448-4f52-d674-41d0d7298744
3	454fd703-aa5b-487f-b73a-991bb4894777	2026-12-31 19:31:44.878434+00	stream.live	stream/0fgdyx4lp8ro	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "RTMP copy", "stream": "0fgdyx4lp8ro", "protocol": "rtmp", "broadcast": "01a2cd963c6573bca5ab427303b564c9", "started_at": "2026-12-31T19:31:44.878434Z"}	a3f41614-f448-4f52-d674-41d0d7298744
4	63049ddd-a0fa-4b28-a3cf-5b3a48a4b570	2026-12-31 19:31:45.105848+00	stream.live	stream/uubie3gm66h8	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "SRT copy", "stream": "uubie3gm66h8", "protocol": "srt", "broadcast": "01a2cd963d4d76e4a1857c498b01f706", "started_at": "2026-12-31T19:31:45.105848Z"}	a3f41614-f448-4f52-d674-41d0d7298744
5	9fb79bb5-3ad5-41a5-994f-6edd3a07d7d2	2026-12-31 19:31:46.214901+00	session.started	session/9ea80513ee0aca093982f010d3794c14	{"stream": "x9rwn62tqejg", "session": "9ea80513ee0aca093982f010d3794c14", "metadata": {"room": "7"}, "protocol": "rtmp", "started_at": "2026-12-31T19:31:45.818000Z"}	a3f41614-f448-4f52-d674-41d0d7298744
6	2893ce33-bb26-4bcf-a587-0aa8fc687661	2026-12-31 19:31:48.474857+00	stream.encoder_changed	stream/x9rwn62tqejg	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "Évening show", "reason": "client_left", "stream": "x9rwn62tqejg", "metadata": {"room": "7"}, "protocol": "rtmp", "broadcast": "01a2cd963a4b7132b89ebdd9eb09d585", "description": "Live from Zürich", "active_encoder": "backup"}	a3f41614-f448-4f52-d674-41d0d7298744
7	bf3be815-a21f-46e8-a62a-45fbf345ece4	2026-12-31 19:31:51.226594+00	session.ended	session/9ea80513ee0aca093982f010d3794c14	{"bytes": 11416, "reason": "client_left", "stream": "x9rwn62tqejg", "session": "9ea80513ee0aca093982f010d3794c14", "ended_at": "2026-12-31T19:31:47.812000Z", "metadata": {"room": "7"}, "protocol": "rtmp", "started_at": "2026-12-31T19:31:45.818000Z"}	a3f41614-f448-4f52-d674-41d0d7298744
8	7a48192e-9edf-418b-8b31-206ed65edda2	2026-12-31 19:31:55.424391+00	recording.ready	stream/x9rwn62tqejg	{"gaps": 0, "bytes": 41771, "title": "Évening show", "stream": "x9rwn62tqejg", "metadata": {"room": "7"}, "recording": "3b0fbc52f92d45e29fa0af475b9f9688", "started_at": "2026-12-31T19:31:44.337971Z", "duration_ms": 7408}	a3f41614-f448-4f52-d674-41d0d7298744
9	22e8785b-cdc7-416d-9253-e8557a8dffa0	2026-12-31 19:31:59.427755+00	recording.ready	stream/x9rwn62tqejg	{"gaps": 0, "bytes": 46876, "title": "Évening show", "stream": "x9rwn62tqejg", "metadata": {"room": "7"}, "recording": "ccfe7b29338e44319eb351d63324a970", "started_at": "2026-12-31T19:31:55.858991Z", "duration_ms": 8184}	a3f41614-f448-4f52-d674-41d0d7298744
10	693d5816-3903-4cbd-b0dd-7d4e354e3eb4	2026-12-31 19:31:59.899418+00	stream.ended	stream/x9rwn62tqejg	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "Évening show", "reason": "client_left", "stream": "x9rwn62tqejg", "ended_at": "2026-12-31T19:31:59.899418Z", "metadata": {"room": "7"}, "protocol": "rtmp", "broadcast": "01a2cd963a4b7132b89ebdd9eb09d585", "started_at": "2026-12-31T19:31:44.337971Z", "description": "Live from Zürich", "peak_viewers": 1}	a3f41614-f448-4f52-d674-41d0d7298744
11	21229f97-af33-4664-8675-7a2e00571d32	2026-12-31 19:32:21.460745+00	stream.ended	stream/0fgdyx4lp8ro	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "RTMP copy", "reason": "client_left", "stream": "0fgdyx4lp8ro", "ended_at": "2026-12-31T19:32:21.460745Z", "protocol": "rtmp", "broadcast": "01a2cd963c6573bca5ab427303b564c9", "started_at": "2026-12-31T19:31:44.878434Z", "peak_viewers": 0}	a3f41614-f448-4f52-d674-41d0d7298744
12	b8e17cdf-0d7c-4df2-ae8b-fb3859b8cd2b	2026-12-31 19:32:31.248752+00	stream.ended	stream/uubie3gm66h8	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "SRT copy", "reason": "connection_lost", "stream": "uubie3gm66h8", "ended_at": "2026-12-31T19:32:10.475237Z", "protocol": "srt", "broadcast": "01a2cd963d4d76e4a1857c498b01f706", "started_at": "2026-12-31T19:31:45.105848Z", "peak_viewers": 0}	a3f41614-f448-4f52-d674-41d0d7298744
13	a807cc47-e0a3-462a-96af-069ae2d046bb	2026-12-31 19:32:33.801984+00	stream.live	stream/o8m4s6mjtxe9	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "Encore", "stream": "o8m4s6mjtxe9", "protocol": "rtmp", "broadcast": "01a2cd96fb837d8cb0a6ca23ba607641", "started_at": "2026-12-31T19:32:33.801984Z"}	a3f41614-f448-4f52-d674-41d0d7298744
14	93a5295a-a775-47bc-a74d-9a7a3595cad2	2026-12-31 19:32:35.682483+00	stream.ended	stream/o8m4s6mjtxe9	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "Encore", "reason": "kicked", "stream": "o8m4s6mjtxe9", "ended_at": "2026-12-31T19:32:35.682483Z", "protocol": "rtmp", "broadcast": "01a2cd96fb837d8cb0a6ca23ba607641", "started_at": "2026-12-31T19:32:33.801984Z", "peak_viewers": 0}	a3f41614-f448-4f52-d674-41d0d7298744
15	40f10e54-0a7d-45fc-9312-a34ce78c51ac	2026-12-31 19:32:39.414934+00	recording.ready	stream/o8m4s6mjtxe9	{"gaps": 0, "bytes": 14526, "title": "Encore", "stream": "o8m4s6mjtxe9", "recording": "e2862f07185f43e4bbb9a51bc8184d63", "started_at": "2026-12-31T19:32:33.801984Z", "duration_ms": 2050}	a3f41614-f448-4f52-d674-41d0d7298744
16	c0ee36d6-639e-4bfb-bc41-bc718869962f	2026-12-31 19:32:41.201711+00	stream.live	stream/32cdgkb8s9oh	{"owner": "d268861e46764a42d3ed9fb9b6e065ed", "title": "Town hall", "stream": "32cdgkb8s9oh", "protocol": "rtmp", "broadcast": "01a2cd97186e7d63923d225d26566b39", "started_at": "2026-12-31T19:32:41.201711Z"}	d268861e-4676-4a42-d3ed-9fb9b6e065ed
17	d52d487e-4abd-47eb-b9bd-618135d082b0	2026-12-31 19:32:50.478444+00	stream.ended	stream/32cdgkb8s9oh	{"owner": "d268861e46764a42d3ed9fb9b6e065ed", "title": "Town hall", "reason": "client_left", "stream": "32cdgkb8s9oh", "ended_at": "2026-12-31T19:32:50.478444Z", "protocol": "rtmp", "broadcast": "01a2cd97186e7d63923d225d26566b39", "started_at": "2026-12-31T19:32:41.201711Z", "peak_viewers": 0}	d268861e-4676-4a42-d3ed-9fb9b6e065ed
18	78b6465c-a4c9-427c-bca5-046c3d46e60c	2026-12-31 19:33:13.416065+00	recording.ready	stream/32cdgkb8s9oh	{"gaps": 0, "bytes": 35057, "title": "Town hall", "stream": "32cdgkb8s9oh", "recording": "05e87e02db2d4a0f833988528ee16728", "started_at": "2026-12-31T19:32:41.445819Z", "duration_ms": 6472}	d268861e-4676-4a42-d3ed-9fb9b6e065ed
19	9bb533e3-9524-4cfc-ac98-8814c1ff0b82	2026-12-31 19:33:14.164731+00	stream.live	stream/32cdgkb8s9oh	{"owner": "d268861e46764a42d3ed9fb9b6e065ed", "title": "Town hall", "stream": "32cdgkb8s9oh", "protocol": "rtmp", "broadcast": "01a2cd9799347ecfb8d9b2e69af75fdb", "started_at": "2026-12-31T19:33:14.164731Z"}	d268861e-4676-4a42-d3ed-9fb9b6e065ed
20	f8d03b29-2399-47a2-8bfb-81949a3efa67	2026-12-31 19:33:16.806959+00	stream.ended	stream/32cdgkb8s9oh	{"owner": "d268861e46764a42d3ed9fb9b6e065ed", "title": "Town hall", "reason": "client_left", "stream": "32cdgkb8s9oh", "ended_at": "2026-12-31T19:33:16.806959Z", "protocol": "rtmp", "broadcast": "01a2cd9799347ecfb8d9b2e69af75fdb", "started_at": "2026-12-31T19:33:14.164731Z", "peak_viewers": 0}	d268861e-4676-4a42-d3ed-9fb9b6e065ed
21	b6445583-ebbb-4c53-b810-09d70785d3ae	2026-12-31 19:33:39.417034+00	recording.ready	stream/32cdgkb8s9oh	{"gaps": 0, "bytes": 15671, "title": "Town hall", "stream": "32cdgkb8s9oh", "recording": "aaf0e52ba6d44de39baae66af39b8b48", "started_at": "2026-12-31T19:33:14.164731Z", "duration_ms": 2816}	d268861e-4676-4a42-d3ed-9fb9b6e065ed
22	4a2db883-d702-4b67-a5cf-c93eb658bbb3	2026-12-31 19:33:41.801365+00	stream.live	stream/1c14a74q0vky	{"owner": "d268861e46764a42d3ed9fb9b6e065ed", "title": "HEVC", "stream": "1c14a74q0vky", "protocol": "srt", "broadcast": "01a2cd9805277b549e48fce3963dc459", "started_at": "2026-12-31T19:33:41.801365Z"}	d268861e-4676-4a42-d3ed-9fb9b6e065ed
23	085cb813-6b8b-4a10-984e-04674fac42a3	2026-12-31 19:33:45.658758+00	stream.ended	stream/1c14a74q0vky	{"owner": "d268861e46764a42d3ed9fb9b6e065ed", "title": "HEVC", "reason": "client_left", "stream": "1c14a74q0vky", "ended_at": "2026-12-31T19:33:45.658758Z", "protocol": "srt", "broadcast": "01a2cd9805277b549e48fce3963dc459", "started_at": "2026-12-31T19:33:41.801365Z", "peak_viewers": 0}	d268861e-4676-4a42-d3ed-9fb9b6e065ed
24	bc811c83-5dfe-4279-9153-dd6496abdbf6	2026-12-31 19:34:09.453124+00	recording.ready	stream/1c14a74q0vky	{"gaps": 0, "bytes": 18781, "title": "HEVC", "stream": "1c14a74q0vky", "recording": "a3213dce2c364953b218199ee024a848", "started_at": "2026-12-31T19:33:41.801365Z", "duration_ms": 3528}	d268861e-4676-4a42-d3ed-9fb9b6e065ed
25	2a6fdccf-d041-4037-9696-10d01464cf05	2026-12-31 19:34:11.633101+00	stream.live	stream/g6gk85kjr9cr	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "Stalled", "stream": "g6gk85kjr9cr", "protocol": "rtmp", "broadcast": "01a2cd9879ad7f65a1f992ae6507e80c", "started_at": "2026-12-31T19:34:11.633101Z"}	a3f41614-f448-4f52-d674-41d0d7298744
26	ca21e1c6-cb1e-476b-a844-47d7701104b8	2026-12-31 19:34:15.104063+00	stream.ended	stream/g6gk85kjr9cr	{"owner": "a3f41614f4484f52d67441d0d7298744", "title": "Stalled", "reason": "client_left", "stream": "g6gk85kjr9cr", "ended_at": "2026-12-31T19:34:15.104063Z", "protocol": "rtmp", "broadcast": "01a2cd9879ad7f65a1f992ae6507e80c", "started_at": "2026-12-31T19:34:11.633101Z", "peak_viewers": 0}	a3f41614-f448-4f52-d674-41d0d7298744
\.
COPY public.former_handles (handle, user_id, until) FROM stdin;
admin2	26cb14d4-e1ac-faf0-970f-dbc6c16a376c	2027-03-31 19:31:36.605221+00
zoe-owner	a3f41614-f448-4f52-d674-41d0d7298744	2027-03-31 19:31:41.708252+00
\.
COPY public.installation (singleton, default_video) FROM stdin;
t	original
\.
COPY public.merged_views (id, view_id, bytes) FROM stdin;
d0878c76-a08c-4c10-92f2-9c78d04964e4	9ea80513-ee0a-ca09-3982-f010d3794c14	0
\.
COPY public.node_failures (stream_id, node, service, at) FROM stdin;
0fgdyx4lp8ro	gone	a1b2c3d4	2026-12-31 19:34:23.131345+00
\.
COPY public.node_loads (node, streams) FROM stdin;
node-0	0
\.
COPY public.nodes (id, api, http, rtmp, srt, rtc, public, weight, zone, streams_max, clients_max, bandwidth_kbps_max, secret_hash, secret_previous_hash, secret_previous_until, cordoned_at, drain_deadline, created_at, srt_encrypted, last_event, region) FROM stdin;
node-0	\N	\N	\N	\N	\N	{}	1	\N	\N	\N	\N	d3d075bb3e392dc78999b78293c95f857bd82f8273bb21a3afa9a7f8eeba018d	\N	\N	\N	\N	2026-12-31 19:31:36.121404+00	f	node.up	\N
\.
COPY public.outputs (id, stream_id, name, url, stream_key, enabled, created_at, state, error, kbps, edge, lease_until, latency_ms, made_by) FROM stdin;
988f0537-939c-49aa-9555-059baf760cb1	x9rwn62tqejg	SRT	srt://127.0.0.1:10120	\\x6f792101331c11333b509dc4d7b47682e792e5f08430b250cebe4a9d139461c10d380217781f6bebf3071170dda3e72406bb4978c11c61258acb822f1bc55043c74a935d03f7600a20ee6f2b1606c9a9f8e028154c3c89f656ac84134e9fcbc7451d900bc4eb9d23cc5fb73278ecb1f2	t	2026-12-31 19:31:43.238901+00	connecting	\N	0	\N	2026-12-31 19:32:21.413692+00	\N	a3f41614-f448-4f52-d674-41d0d7298744
28dd1b86-5f2f-4e0b-aca8-b43a87e43da7	x9rwn62tqejg	RTMP	rtmp://127.0.0.1:1975/live	\\x400ee7a06e1aee988c91bcedcad96737cd36b4176b5453628a65d15491249d74e7f7f6985c889f0e19694fd88f873486ff4fa964982e6574e069f5b538d89b0f2767cb16a30d659e9bc26f5136c4ea	t	2026-12-31 19:31:43.300734+00	connecting	\N	0	\N	2026-12-31 19:32:21.413692+00	\N	a3f41614-f448-4f52-d674-41d0d7298744
\.
COPY public.owed_kicks (id, node, service, client_id, reason, created_at, next_at, tries) FROM stdin;
2	gone	a1b2c3d4	e5f6g7h8	kicked	2026-12-31 19:34:23.120942+00	2026-12-31 20:34:23.120942+00	0
\.
COPY public.password_resets (user_id, hash, expires_at, self_service) FROM stdin;
2dfc741b-9f47-3ccc-74d7-e6f1c20ec2cc	cc8bd770d2b75764362e8bfc586997fbe75088505d93ced018cdc381cea26c32	2027-01-07 19:31:42.641742+00	f
\.
COPY public.pictures (id, user_id, stream_id, type, bytes) FROM stdin;
62357f94-e06a-4219-aae8-4e048a5d56cd	a3f41614-f448-4f52-d674-41d0d7298744	\N	image/png	\\x89504e470d0a1a0a0000000d49484452000000800000008008020000004c5cf69c00000009704859730000000100000001004f25c4d60000015a49444154789cedce410900301004b1f5eff9a032f298420464b77d901fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc4f9419c1fc43dce4c43b23e45fee30000000049454e44ae426082
\.
COPY public.reconnects (id, broadcast_id, stream_id, lost_session, lost_key, lost_at, resumed_at) FROM stdin;
01a2cd96-4a7a-7019-95cd-c4473a68f94e	01a2cd96-3a4b-7132-b89e-bdd9eb09d585	x9rwn62tqejg	dad33b1e-412b-f2be-c378-fc0e5cdf2060	01060e502d03fc1750d03fe6f26a24b21529b7ba8c1f7fe29e49685773e2b71a	2026-12-31 19:31:48.11922+00	2026-12-31 19:31:48.474857+00
01a2cd96-a374-715e-846b-02308e2d824c	01a2cd96-3c65-73bc-a5ab-427303b564c9	0fgdyx4lp8ro	a09e5a39-05a3-1f25-7ddf-bc30bf3c3ca0	2e5861990c3bc21ace4b6d0d445934722c4c6ae5f45cbd271cc2b7b225248e68	2026-12-31 19:32:10.210107+00	2026-12-31 19:32:11.259822+00
\.
COPY public.recording_batches (recording_id, batch, bytes, backlog, captured_epoch, closed, reported_at) FROM stdin;
3b0fbc52-f92d-45e2-9fa0-af475b9f9688	1715097551	48715	0	1	t	2026-12-31 19:31:55.408713+00
ccfe7b29-338e-4431-9eb3-51d63324a970	116829616	54976	0	1	t	2026-12-31 19:31:59.406323+00
e2862f07-185f-43e4-bbb9-a51bc8184d63	880479985	15690	0	1	t	2026-12-31 19:32:39.407356+00
05e87e02-db2d-4a0f-8339-88528ee16728	2601862802	42001	0	1	t	2026-12-31 19:33:13.402742+00
aaf0e52b-a6d4-4de3-9baa-e66af39b8b48	1870782950	17991	0	2	t	2026-12-31 19:33:39.405082+00
a3213dce-2c36-4953-b218-199ee024a848	2421333157	22452	0	1	t	2026-12-31 19:34:09.434078+00
1125eff9-2785-464f-af20-d97de132a151	1474859227	23724	3	1	f	2026-12-31 19:34:29.412901+00
\.
COPY public.recording_captions (recording_id, language, captions) FROM stdin;
05e87e02-db2d-4a0f-8339-88528ee16728	de	[{"text": "Vor dem Anfang", "end_ms": 1000, "start_ms": 200}, {"text": "Grüezi mitenand", "end_ms": 4000, "start_ms": 3000}]
\.
COPY public.recording_checks (recording_id, session_id, checked_ms, audio_ms, video_ms, segment_ms, closed, only_copy, reported_at) FROM stdin;
1125eff9-2785-464f-af20-d97de132a151	a3dc2948-f6b4-e3ec-9b7c-156af614d1ac	1798745657065	1798745655037	1798745654881	1798745654687	t	t	2026-12-31 19:34:17.428714+00
3b0fbc52-f92d-45e2-9fa0-af475b9f9688	dad33b1e-412b-f2be-c378-fc0e5cdf2060	1798745508877	1798745508066	1798745508002	1798745507430	t	t	2026-12-31 19:31:49.440712+00
3b0fbc52-f92d-45e2-9fa0-af475b9f9688	f712b5a7-1432-bdc4-05bc-2a4d9a40c1ee	1798745512669	1798745512667	1798745512459	1798745509668	t	t	2026-12-31 19:31:53.448113+00
ccfe7b29-338e-4431-9eb3-51d63324a970	f712b5a7-1432-bdc4-05bc-2a4d9a40c1ee	1798745516650	1798745516648	1798745516460	1798745515710	t	t	2026-12-31 19:31:57.415572+00
e2862f07-185f-43e4-bbb9-a51bc8184d63	5b4cdadf-bf7b-bce6-8c98-aba638b30713	1798745556485	1798745555677	1798745555576	1798745554953	t	t	2026-12-31 19:32:37.431719+00
05e87e02-db2d-4a0f-8339-88528ee16728	1eb4a1d3-195e-03ff-fc03-e95b072b69c3	1798745572504	1798745570399	1798745570245	1798745570255	t	t	2026-12-31 19:32:53.417044+00
aaf0e52b-a6d4-4de3-9baa-e66af39b8b48	03669f84-5f71-6f2e-d25d-e9979795e464	1798745599017	1798745596741	1798745596608	1798745596217	t	t	2026-12-31 19:33:19.426266+00
a3213dce-2c36-4953-b218-199ee024a848	85db66d3-7c3c-48f3-99ed-a862260b7821	1798745628034	1798745625271	1798745625291	1798745625499	t	t	2026-12-31 19:33:49.428741+00
\.
COPY public.recording_copies (original, copy) FROM stdin;
ccfe7b29-338e-4431-9eb3-51d63324a970	e2862f07-185f-43e4-bbb9-a51bc8184d63
\.
COPY public.recording_edges (edge, problem, segments_waiting, free_bytes, reported_at, marker, store_room_bytes) FROM stdin;
edge-bf1lm967	store_unavailable	3	61365968896	2026-12-31 19:34:29.433809+00	8311d967a9abf29efc7cedf5330d0f80ea588b623bbb9ea22d50963af43d07c8	60292227072
\.
COPY public.recording_holes (recording_id, video, from_ms, until_ms) FROM stdin;
ccfe7b29-338e-4431-9eb3-51d63324a970	t	1000	2000
\.
COPY public.recording_pauses (id, stream_id, broadcast_id, reason, started_at, ended_at, resumes, series_started_at, private) FROM stdin;
1	x9rwn62tqejg	01a2cd96-3a4b-7132-b89e-bdd9eb09d585	stopped	2026-12-31 19:31:51.201393+00	2026-12-31 19:31:55.858991+00	f	2026-12-31 19:31:44.337971+00	f
2	x9rwn62tqejg	01a2cd96-3a4b-7132-b89e-bdd9eb09d585	stopped	2026-12-31 19:31:55.921387+00	2026-12-31 19:32:00.222903+00	f	2026-12-31 19:31:55.858991+00	f
\.
COPY public.recording_publishes (recording_id, node, service, epoch, session_id, protocol, since, ended_at) FROM stdin;
3b0fbc52-f92d-45e2-9fa0-af475b9f9688	node-0	n45h9mup	1	dad33b1e-412b-f2be-c378-fc0e5cdf2060	rtmp	2026-12-31 19:31:44.337971+00	2026-12-31 19:31:48.11922+00
e2862f07-185f-43e4-bbb9-a51bc8184d63	node-0	n45h9mup	1	5b4cdadf-bf7b-bce6-8c98-aba638b30713	rtmp	2026-12-31 19:32:33.801984+00	2026-12-31 19:32:35.682483+00
05e87e02-db2d-4a0f-8339-88528ee16728	node-0	n45h9mup	1	1eb4a1d3-195e-03ff-fc03-e95b072b69c3	rtmp	2026-12-31 19:32:41.201711+00	2026-12-31 19:32:50.478444+00
aaf0e52b-a6d4-4de3-9baa-e66af39b8b48	node-0	n45h9mup	2	03669f84-5f71-6f2e-d25d-e9979795e464	rtmp	2026-12-31 19:33:14.164731+00	2026-12-31 19:33:16.806959+00
a3213dce-2c36-4953-b218-199ee024a848	node-0	n45h9mup	1	85db66d3-7c3c-48f3-99ed-a862260b7821	srt	2026-12-31 19:33:41.801365+00	2026-12-31 19:33:45.658758+00
1125eff9-2785-464f-af20-d97de132a151	node-0	n45h9mup	1	a3dc2948-f6b4-e3ec-9b7c-156af614d1ac	rtmp	2026-12-31 19:34:11.633101+00	2026-12-31 19:34:15.104063+00
\.
COPY public.recording_retention (stream_id, days, max_bytes) FROM stdin;
32cdgkb8s9oh	30	1000000000
1c14a74q0vky	30	1000000000
\.
COPY public.recording_spans (recording_id, from_ms, until_ms) FROM stdin;
3b0fbc52-f92d-45e2-9fa0-af475b9f9688	1798745504302	1798745511710
ccfe7b29-338e-4431-9eb3-51d63324a970	1798745508526	1798745516710
e2862f07-185f-43e4-bbb9-a51bc8184d63	1798745553703	1798745555753
05e87e02-db2d-4a0f-8339-88528ee16728	1798745564255	1798745570727
aaf0e52b-a6d4-4de3-9baa-e66af39b8b48	1798745594217	1798745597033
a3213dce-2c36-4953-b218-199ee024a848	1798745622371	1798745625899
1125eff9-2785-464f-af20-d97de132a151	1798745651559	1798745652687
\.
COPY public.recording_store (singleton, marker, reported_at) FROM stdin;
t	8311d967a9abf29efc7cedf5330d0f80ea588b623bbb9ea22d50963af43d07c8	2026-12-31 19:34:29.428532+00
\.
COPY public.recordings (id, stream_id, title, started_at, stopped_at, finished_at, deleted_at, duration_ms, bytes, gaps, edge, turn, lease_until, private, problem, revision, missing_track, draft, trim_from_ms, trim_to_ms, not_before_ms, keep, series_started_at, continues, next, predates_rollover, captions_revision) FROM stdin;
3b0fbc52-f92d-45e2-9fa0-af475b9f9688	x9rwn62tqejg	Évening show	2026-12-31 19:31:44.337971+00	2026-12-31 19:31:51.201393+00	2026-12-31 19:31:55.424391+00	\N	7408	41771	0	\N	1	\N	t	\N	0	\N	f	\N	\N	0	f	\N	f	\N	f	0
ccfe7b29-338e-4431-9eb3-51d63324a970	x9rwn62tqejg	Trailer	2026-12-31 19:31:55.858991+00	2026-12-31 19:31:55.921387+00	2026-12-31 19:31:59.427755+00	\N	8184	46876	0	\N	1	\N	f	\N	0	\N	f	\N	\N	0	f	\N	f	\N	f	0
a3213dce-2c36-4953-b218-199ee024a848	1c14a74q0vky	HEVC	2026-12-31 19:33:41.801365+00	2026-12-31 19:34:06.296718+00	2026-12-31 19:34:09.453124+00	\N	3528	18781	0	\N	1	\N	f	\N	0	\N	f	\N	\N	0	t	\N	f	\N	f	0
e2862f07-185f-43e4-bbb9-a51bc8184d63	o8m4s6mjtxe9	Encore	2026-12-31 19:32:33.801984+00	2026-12-31 19:32:35.764547+00	2026-12-31 19:32:39.414934+00	\N	2050	14526	0	\N	1	\N	t	\N	0	\N	f	\N	\N	0	f	\N	f	\N	f	0
aaf0e52b-a6d4-4de3-9baa-e66af39b8b48	32cdgkb8s9oh	Town hall	2026-12-31 19:33:14.164731+00	2026-12-31 19:33:37.267386+00	2026-12-31 19:33:39.417034+00	\N	2816	15671	0	\N	1	\N	t	\N	0	\N	t	\N	\N	1798745563446	f	\N	f	\N	f	0
05e87e02-db2d-4a0f-8339-88528ee16728	32cdgkb8s9oh	Town hall	2026-12-31 19:32:41.445819+00	2026-12-31 19:33:11.266214+00	2026-12-31 19:33:13.416065+00	\N	6472	35057	0	\N	1	\N	f	\N	0	\N	f	2000	5000	1798745563446	f	\N	f	\N	f	1798745619692
1125eff9-2785-464f-af20-d97de132a151	g6gk85kjr9cr	Stalled	2026-12-31 19:34:11.633101+00	\N	\N	\N	0	23724	0	edge-bf1lm967	1	2026-12-31 19:34:35.437495+00	f	\N	0	\N	f	\N	\N	0	f	\N	f	\N	f	0
\.
COPY public.refinery_schema_history (version, name, applied_on, checksum) FROM stdin;
1	accounts_streams	2026-12-31T19:31:34.366028407Z	2245594985273934169
2	claims_broadcasts	2026-12-31T19:31:34.492827969Z	8983147452312315236
3	nodes	2026-12-31T19:31:34.556117559Z	739699378840309628
5	claims_load	2026-12-31T19:31:34.568883205Z	2933141333758946798
6	node_srt_encrypted	2026-12-31T19:31:34.592949422Z	11198828847859356961
7	account_changes	2026-12-31T19:31:34.5945018Z	5417243086710418870
8	own_accounts	2026-12-31T19:31:34.614586371Z	8585503449825505919
9	stream_keys	2026-12-31T19:31:34.620301614Z	3264049807261311521
10	share_links	2026-12-31T19:31:34.669719737Z	18141250067170393075
11	streamers	2026-12-31T19:31:34.673942836Z	8238402708656959430
12	broadcasts_at	2026-12-31T19:31:34.701672904Z	10953202911419361117
13	reserved_handles	2026-12-31T19:31:34.707842288Z	13020296561873343356
14	webhooks	2026-12-31T19:31:34.709210961Z	1791410910152035902
15	pictures	2026-12-31T19:31:34.768332726Z	12908265838455728515
16	api_keys	2026-12-31T19:31:34.804305059Z	6031937702724739805
17	recordings	2026-12-31T19:31:34.825875954Z	6748254089625833063
18	company_login	2026-12-31T19:31:34.860101117Z	17875833928299638704
19	outputs	2026-12-31T19:31:34.868038811Z	9393737396579852123
20	totp	2026-12-31T19:31:34.897961276Z	16453737369234906827
21	views	2026-12-31T19:31:34.900432894Z	10928460341488897102
22	session_events	2026-12-31T19:31:34.926025511Z	10085585355468221761
23	session_started	2026-12-31T19:31:34.939839269Z	4271794636776222344
24	broadcast_reasons	2026-12-31T19:31:34.95349432Z	10527509154087137723
25	stream_health	2026-12-31T19:31:34.956506271Z	8632812365705241132
27	recordings_durable	2026-12-31T19:31:34.979915849Z	16731157390838283809
28	sso_issuer	2026-12-31T19:31:35.029005908Z	805955403306699478
29	quotas	2026-12-31T19:31:35.036108759Z	12965321717977481032
30	webhook_pause	2026-12-31T19:31:35.051929045Z	16714722492648095736
31	retention_statistics	2026-12-31T19:31:35.05440974Z	3900271994289052723
32	reconnects	2026-12-31T19:31:35.104936971Z	13994468352511600791
33	srt	2026-12-31T19:31:35.165044892Z	18275358585349077048
34	transcoding	2026-12-31T19:31:35.181541605Z	685413006963647994
35	access	2026-12-31T19:31:35.184440153Z	14455481505368208532
36	recording_checks	2026-12-31T19:31:35.187039531Z	15922571025527329408
37	account_webhooks	2026-12-31T19:31:35.207609992Z	18274721612223490117
38	application_data	2026-12-31T19:31:35.214367136Z	16009429923874358757
39	allowed_sites	2026-12-31T19:31:35.221103211Z	9211989065214717007
40	latency	2026-12-31T19:31:35.222311133Z	17520545778196164897
41	node_regions	2026-12-31T19:31:35.225458767Z	4030380027313163475
42	sources	2026-12-31T19:31:35.227575861Z	13205499895518261202
43	downloads	2026-12-31T19:31:35.243293435Z	17535585655306171798
44	event_erasure	2026-12-31T19:31:35.256977851Z	1283667630699913720
45	programmes	2026-12-31T19:31:35.273254101Z	11911728145104490373
48	revoked_tokens	2026-12-31T19:31:35.302183376Z	3928979200745289693
49	real_time	2026-12-31T19:31:35.313293572Z	11587808289073034466
50	video	2026-12-31T19:31:35.31737776Z	8163328671642523842
51	managers_audience	2026-12-31T19:31:35.328606888Z	6332410837681175427
52	rehearsal_replay	2026-12-31T19:31:35.39846583Z	17512231488962512160
53	attendance	2026-12-31T19:31:35.414463929Z	7991420520442575742
54	forgotten_passwords	2026-12-31T19:31:35.446193267Z	4882892074123015752
55	timeline	2026-12-31T19:31:35.451864017Z	17312485347044547762
60	twins	2026-12-31T19:31:35.542657061Z	16267623141844816708
61	drills	2026-12-31T19:31:35.551790876Z	13448753986773803070
62	captions	2026-12-31T19:31:35.575290082Z	11844216217899596189
\.
COPY public.refresh_families (id, user_id, created_at, revoked_at, revoked_reason, browser, system, ip, used_at) FROM stdin;
eb334e81-437e-6e28-917c-765ab7b914e7	a3f41614-f448-4f52-d674-41d0d7298744	2026-12-31 19:31:41.242079+00	\N	\N	\N	\N	127.0.0.1	2026-12-31 19:31:41.242079+00
128d24c0-8b45-ab83-e41e-227a0d980d31	f44c9b08-6645-80bc-06b3-4e4e81c95f41	2026-12-31 19:31:41.381841+00	\N	\N	\N	\N	127.0.0.1	2026-12-31 19:31:41.381841+00
640830fa-e8db-59d9-1ec7-7ce7c75a1c80	a3f41614-f448-4f52-d674-41d0d7298744	2026-12-31 19:31:42.505813+00	\N	\N	\N	\N	127.0.0.1	2026-12-31 19:31:42.505813+00
017f4d7c-623a-476d-39f0-e1aa6516f4a2	a3f41614-f448-4f52-d674-41d0d7298744	2026-12-31 19:31:42.886056+00	\N	\N	\N	\N	127.0.0.1	2026-12-31 19:31:42.886056+00
9ef920d1-0a62-d1cd-e59a-ca175b5ebd14	d268861e-4676-4a42-d3ed-9fb9b6e065ed	2026-12-31 19:32:39.805588+00	\N	\N	\N	\N	127.0.0.1	2026-12-31 19:32:39.805588+00
d4f231d4-7339-4bca-58b8-7afada71a69f	6f687b8f-395d-adc3-6033-ff0d2aea3b49	2026-12-31 19:32:39.893256+00	\N	\N	\N	\N	127.0.0.1	2026-12-31 19:32:39.893256+00
b8db1867-a2f6-efa3-2a90-154a208b9b43	e91c956b-aa21-7fcb-6563-fb085feddb81	2026-12-31 19:32:40.55273+00	\N	\N	\N	\N	127.0.0.1	2026-12-31 19:32:40.55273+00
e2cf0708-18cb-29a9-3741-248ab8b4d757	a02856eb-383b-2989-c703-ee430f689777	2026-12-31 19:32:40.728096+00	\N	\N	\N	\N	127.0.0.1	2026-12-31 19:32:40.728096+00
90a9f627-e3de-d0cd-9870-0a3538284646	6f687b8f-395d-adc3-6033-ff0d2aea3b49	2026-12-31 19:33:39.852781+00	\N	\N	\N	\N	127.0.0.1	2026-12-31 19:33:39.852781+00
\.
COPY public.refresh_tokens (hash, family_id, created_at, expires_at, used_at, used_client, successor_salt) FROM stdin;
1d469b285b00c71deb2fb40b45b318a6f886f42133c0338e27d0a7923d796e24	eb334e81-437e-6e28-917c-765ab7b914e7	2026-12-31 19:31:41.242079+00	2027-01-30 19:31:41.245265+00	\N	\N	\N
f5c35502b4dc12ef2d199b5a0e5ce770843c9687f46c1028ffdeda00bdd68c69	128d24c0-8b45-ab83-e41e-227a0d980d31	2026-12-31 19:31:41.381841+00	2027-01-30 19:31:41.388921+00	\N	\N	\N
a507252d0bf07c33924f9f7ea737885f2b5f4201c46087d74f60e1c730fba10b	640830fa-e8db-59d9-1ec7-7ce7c75a1c80	2026-12-31 19:31:42.505813+00	2027-01-30 19:31:42.513522+00	\N	\N	\N
cf753007448f29255a15c8bff50e7b0fb61a84071671221f40193712bdd43097	017f4d7c-623a-476d-39f0-e1aa6516f4a2	2026-12-31 19:31:42.886056+00	2027-01-30 19:31:42.892916+00	\N	\N	\N
51f618bc9921f697c070d0c390653f7d8957c23bab656fd3d458501378c51a9a	9ef920d1-0a62-d1cd-e59a-ca175b5ebd14	2026-12-31 19:32:39.805588+00	2027-01-30 19:32:39.807596+00	\N	\N	\N
7370d123f516760280b4628db9984fc011b7b445688ec812b8112a826254cd88	d4f231d4-7339-4bca-58b8-7afada71a69f	2026-12-31 19:32:39.893256+00	2027-01-30 19:32:39.894315+00	\N	\N	\N
8c35cde43e5dc2b6f5f95ead48827d4ae9e942d00ef9b0b4f3f797c293908170	b8db1867-a2f6-efa3-2a90-154a208b9b43	2026-12-31 19:32:40.55273+00	2027-01-30 19:32:40.55889+00	\N	\N	\N
6f40b7c55743782af42a0e230cf6d89d2df8762588309ec07c9e0529759023ed	e2cf0708-18cb-29a9-3741-248ab8b4d757	2026-12-31 19:32:40.728096+00	2027-01-30 19:32:40.73048+00	\N	\N	\N
7832099a26c13dd3058c18eb0c5642b817af3415183bfef22dd7884386d601bb	90a9f627-e3de-d0cd-9870-0a3538284646	2026-12-31 19:33:39.852781+00	2027-01-30 19:33:39.865124+00	\N	\N	\N
\.
COPY public.samples (stream_id, at, viewers, kbps_in, kbps_out) FROM stdin;
uubie3gm66h8	2026-12-31 19:31:46.198+00	0	0	0
0fgdyx4lp8ro	2026-12-31 19:31:46.198+00	0	0	0
x9rwn62tqejg	2026-12-31 19:31:46.198+00	1	0	0
uubie3gm66h8	2026-12-31 19:31:56.165+00	0	0	0
0fgdyx4lp8ro	2026-12-31 19:31:56.165+00	0	0	0
x9rwn62tqejg	2026-12-31 19:31:56.165+00	0	0	10
uubie3gm66h8	2026-12-31 19:32:06.17+00	0	0	0
0fgdyx4lp8ro	2026-12-31 19:32:06.17+00	0	0	0
0fgdyx4lp8ro	2026-12-31 19:32:16.16+00	0	0	0
32cdgkb8s9oh	2026-12-31 19:32:46.162+00	0	0	0
32cdgkb8s9oh	2026-12-31 19:33:16.161+00	0	0	0
\.
COPY public.secrets (id, kind, public_key, sealed, created_at, active_from, honoured_until) FROM stdin;
dba708c6-16b4-8954-b88f-5379ad8bac75	cluster	\N	\\x85f2d54763f52276148a7e7d2e3272defc4447f320814be2ae8cb5e4cc86262538c4fe3cd3f39b661b635addddd4788cab95f6d30545c2f344ebe48c	2026-12-31 19:31:35.642063+00	2026-12-31 19:31:35.642063+00	\N
3ae76a99-d804-3496-9068-b7b55fa97203	stream_key	\N	\\xee5d0e64ed206fc05dc4f3d79925dedc165f9f5547201dac0570db08d81d75dbb492c8119b4172c0d57415b5409c17f06af1711d3286f8e064a95dd7	2026-12-31 19:31:35.642063+00	2026-12-31 19:31:35.642063+00	\N
4c38568a-c29a-ce74-4cb0-160bef2b3047	token_key	\\xc31850c33e7e3ce40e40fb58cd1e9e6c5bc7df380c750ee4d49ca9e0931f3153	\\xac5eff970237e30d9b5819a9515e13697e2ed51d556f391b4c6c13abfae9865796d4ae46f08e2ed48d7d2deb37b372b31e2dcbb6c36c9fc95ac7646aca9269370c636a38acf0125f1dba9aad	2026-12-31 19:31:35.642063+00	2026-12-31 19:31:35.642063+00	\N
\.
COPY public.sources (id, stream_id, credential, server, address, recordings, start_at, repeats, mode, backup, zone, wanted_until, state, error, edge, taken_at, lease_until, previous_edge, released_at, revision, consented, withdrawn, unreadable) FROM stdin;
b5cad1ce-42c5-4ae9-a1a8-656ab1df69a7	1c3cie4hu1bm	2511cab9e08b13a07752f6a1ab2f7e6a4fb43824c5ff72fe2c768fa971b044a1	http://127.83.0.1:18554	\\x1db6f1a9ae45800afeaf035a542886e1508ecae43ba4ce042f912a4e820a7114803caab25a407c54d089729fc23fced1b1b06bca95d44242db893e947d11b8a82b31f750c9f383df4302462c06abdc9e2e7fc024e6e3bd09efd21fae0f9fa072dcfde912fdef74df4e833019b2be4d8e017f993c	{}	\N	f	on_demand	f	\N	\N	connecting	\N	\N	\N	2026-12-31 19:32:33.313823+00	\N	\N	0	{}	{}	{}
404e15ee-76a1-47a0-94bb-5f9dc03e9a42	7n38kxmgcame	84af97f73b8d61dc578fef743bd37ab9322d94198e342740881272d0e8aca5ce	\N	\N	{ccfe7b29-338e-4431-9eb3-51d63324a970}	2027-01-07 19:32:33.334263+00	t	always	f	\N	\N	connecting	\N	\N	\N	2026-12-31 19:32:33.362165+00	\N	\N	0	{ccfe7b29-338e-4431-9eb3-51d63324a970}	{}	{}
\.
COPY public.srt_passphrases (id, stream_id, passphrase) FROM stdin;
fff82485-e982-465f-84a9-5b1b75e129cd	uubie3gm66h8	\\x5b4a1d0695fa225f57bd85d4c83ad88fdc1750042e56957583e57d4ff84953ded311d26d71e0ca31bcbd92e4d9b0099b66ecefca653672d697d58d69
4da5c35b-71f0-4c87-b521-3ec4aa6d0e93	x9rwn62tqejg	\\x7743aab615dbc2548f31305df8b2a7b3ae7aa351637baeb1c04f35912323d36b00e6bd103b49dbc5f516e7d199ffe1c82394525b6268a401e06d45c5
6408de43-dae5-45bb-96f4-42443004283f	1c14a74q0vky	\\x93a77d1b48b2bee1a84dbf4ab522bc6dead0a7c8084e7760fab384389e3e2fac7658b818e83fb57c2a7999e0a4a90b32e86bfa19cc91ff4cbd45fbdb
\.
COPY public.standbys (stream_id, session_id, protocol, credential_kind, credential, backup, since, silent_since, lease_until, twin_session) FROM stdin;
x9rwn62tqejg	3667c8be-1c18-419d-8f8a-57e35008d470	rtmp	stream_key	01060e502d03fc1750d03fe6f26a24b21529b7ba8c1f7fe29e49685773e2b71a	t	2026-12-31 19:34:23.144694+00	\N	2026-12-31 19:34:23.144694+00	\N
\.
COPY public.stream_health (stream_id, session_id, health, media, transcoding_since) FROM stdin;
uubie3gm66h8	24b0265d-60ef-85ef-a4b2-9f72335b1312	{"srt": {"rtt_ms": 2.5, "encrypted": true, "latency_ms": 120, "packets_lost": 0, "packets_dropped": 0, "packets_received": 167, "packets_retransmitted": 0}, "audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 26, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "warning", "warnings": [{"code": "stalls", "remedy": "Lower the bitrate, use a wired connection, and check the encoder's CPU load.", "message": "Media stopped arriving from the encoder in the last minute, so playback froze.", "severity": "warning"}]}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
0fgdyx4lp8ro	bdae8f8c-7596-7c67-4397-e5b6c4c20942	{"audio": {"kbps": 10, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 0, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false}, "stalls": 0, "status": "warning", "warnings": [{"code": "stalls", "remedy": "Lower the bitrate, use a wired connection, and check the encoder's CPU load.", "message": "Media stopped arriving from the encoder in the last minute, so playback froze.", "severity": "warning"}]}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
x9rwn62tqejg	f712b5a7-1432-bdc4-05bc-2a4d9a40c1ee	{"audio": {"kbps": 8, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 25, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
o8m4s6mjtxe9	5b4cdadf-bf7b-bce6-8c98-aba638b30713	{"audio": {"kbps": 7, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 52, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 10.8, "keyframe_interval_ms": 250}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
32cdgkb8s9oh	03669f84-5f71-6f2e-d25d-e9979795e464	{"audio": {"kbps": 7, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 27, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
1c14a74q0vky	85db66d3-7c3c-48f3-99ed-a862260b7821	{"srt": {"rtt_ms": 1.7, "encrypted": true, "latency_ms": 120, "packets_lost": 0, "packets_dropped": 0, "packets_received": 13, "packets_retransmitted": 0}, "audio": {"kbps": 7, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 25, "codec": "HEVC", "width": 64, "height": 48, "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": [{"code": "original_codec", "remedy": "If most viewers need the copy, set the encoder or camera to H.264.", "message": "The video is HEVC. HLS and recordings have it unchanged. Viewers and restreams that need H.264 get a converted copy.", "severity": "info"}], "transcoding": {"audio": false, "video": false, "active": false, "ladder": [], "webrtc": true}}	{"audio": true, "video": true, "webrtc": true, "original_codec": "hvc1.1.6.L30.90", "unplayable_audio": false, "unplayable_video": false, "webrtc_from_viewers": 10}	\N
g6gk85kjr9cr	a3dc2948-f6b4-e3ec-9b7c-156af614d1ac	{"audio": {"kbps": 7, "codec": "AAC", "profile": "LC", "channels": 1, "sample_rate": 8000}, "video": {"kbps": 27, "codec": "H.264", "width": 64, "height": 48, "profile": "High", "b_frames": false, "frame_rate": 5.0, "keyframe_interval_ms": 1000}, "stalls": 0, "status": "good", "warnings": []}	{"audio": true, "video": true, "webrtc": true, "unplayable_audio": false, "unplayable_video": false}	\N
\.
COPY public.stream_keys (hash, stream_id, created_at, expires_at, id, name, made_by) FROM stdin;
01060e502d03fc1750d03fe6f26a24b21529b7ba8c1f7fe29e49685773e2b71a	x9rwn62tqejg	2026-12-31 19:31:42.933069+00	\N	bd1db7ed-462d-48ab-9472-ab574d79a9c0	\N	a3f41614-f448-4f52-d674-41d0d7298744
2e5861990c3bc21ace4b6d0d445934722c4c6ae5f45cbd271cc2b7b225248e68	0fgdyx4lp8ro	2026-12-31 19:31:43.021854+00	\N	aca09ce5-d537-407e-92cb-9638c79b9e85	\N	a3f41614-f448-4f52-d674-41d0d7298744
81eede9cfe287a10589cf35a96ff63d1a248fd94cfa6d6890b59b56d914938fe	uubie3gm66h8	2026-12-31 19:31:43.103636+00	\N	5ac511c3-6ff5-487f-b19a-2012fc83c174	\N	a3f41614-f448-4f52-d674-41d0d7298744
954947ded0a35f240929249a71cad0062dcde687911a858875a10d32df694ddd	x9rwn62tqejg	2026-12-31 19:31:43.499868+00	\N	5515743e-1f06-4c26-a26f-0e9f5ff7a5f6	Studio	a3f41614-f448-4f52-d674-41d0d7298744
f1f9fc61ec79d08768c7105493e639b296607b378b963f5a77cc9ee34bacbf14	1c3cie4hu1bm	2026-12-31 19:32:33.200203+00	\N	f658e904-75cc-45dc-bc00-075910c1de35	\N	a3f41614-f448-4f52-d674-41d0d7298744
3799b4b6921c8312604bd98c900dbae8ca0867f1040202a17618e44b14eb2757	7n38kxmgcame	2026-12-31 19:32:33.236116+00	\N	a47a186d-a10f-498b-a5ca-54975a66d871	\N	a3f41614-f448-4f52-d674-41d0d7298744
2ac88dc2e45aa07cd8b6b3825357cb83f2106788c6406abb8758a417d4c1c676	o8m4s6mjtxe9	2026-12-31 19:32:33.389938+00	\N	75211858-998c-4a88-9bee-ff7516dc3c20	\N	a3f41614-f448-4f52-d674-41d0d7298744
7f6eb283ce178f03b43f2bd7998fbfdf474d5ad04b7340632b9852beac307429	32cdgkb8s9oh	2026-12-31 19:32:39.944704+00	\N	8581018c-379b-4c7e-811a-9c42759233b9	\N	d268861e-4676-4a42-d3ed-9fb9b6e065ed
24e03c2a82a938c72e958e3f82a84faa28988491a3063bf846ec465e1fe66bc7	98ty68vw8p38	2026-12-31 19:33:41.268939+00	\N	a85ca99d-b5e1-482b-85e8-488e84cd3f74	\N	d268861e-4676-4a42-d3ed-9fb9b6e065ed
2a55efc601038a07475f13aefc5522537b9dcb3bcfc870daee37918d002a9030	1c14a74q0vky	2026-12-31 19:33:41.315991+00	\N	56dfd9bc-2d9e-43fc-a6bd-04ff4a47d662	\N	d268861e-4676-4a42-d3ed-9fb9b6e065ed
9ad239a7ff7855a274e0edfa4291978a6613762201c6a20df68130ebe55722b7	8krxd5emftfg	2026-12-31 19:34:10.78086+00	\N	dff0a81b-ff4a-41a6-953d-8d4cb15ebb45	\N	a3f41614-f448-4f52-d674-41d0d7298744
92f601859ec3d147284496721282f0e79ee1f6719608e99c2c1fd67d87977463	g6gk85kjr9cr	2026-12-31 19:34:10.899078+00	\N	35e732db-09e6-4b72-ad02-15c865ae6746	\N	a3f41614-f448-4f52-d674-41d0d7298744
\.
COPY public.stream_managers (stream_id, user_id, added_at) FROM stdin;
32cdgkb8s9oh	a02856eb-383b-2989-c703-ee430f689777	2026-12-31 19:32:40.270855+00
\.
COPY public.streams (id, owner_id, title, visibility, created_at, updated_at, deleted_at, starts_at, record, private_media_at, erased_at, ladder, description, metadata, allowed_sites, latency, slate, real_time, video, audience, listed_since, summary, duration_minutes, rehearsal, rehearsal_media_at, review_recordings, replay_id) FROM stdin;
0fgdyx4lp8ro	a3f41614-f448-4f52-d674-41d0d7298744	RTMP copy	public	2026-12-31 19:31:43.021854+00	2026-12-31 19:31:43.021854+00	\N	\N	f	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N
uubie3gm66h8	a3f41614-f448-4f52-d674-41d0d7298744	SRT copy	public	2026-12-31 19:31:43.103636+00	2026-12-31 19:31:43.103636+00	\N	\N	f	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N
x9rwn62tqejg	a3f41614-f448-4f52-d674-41d0d7298744	Évening show	private	2026-12-31 19:31:42.933069+00	2026-12-31 19:31:43.352305+00	\N	\N	t	\N	\N	{240p}	Live from Zürich	{"room": "7"}	\N	mobile	f	f	\N	\N	\N	\N	\N	f	\N	f	\N
1c3cie4hu1bm	a3f41614-f448-4f52-d674-41d0d7298744	Camera	public	2026-12-31 19:32:33.200203+00	2026-12-31 19:32:33.200203+00	\N	\N	f	\N	\N	\N	\N	{}	\N	\N	t	f	\N	\N	\N	\N	\N	f	\N	f	\N
7n38kxmgcame	a3f41614-f448-4f52-d674-41d0d7298744	Rerun	public	2026-12-31 19:32:33.236116+00	2026-12-31 19:32:33.236116+00	\N	\N	f	\N	\N	\N	\N	{}	{https://example.org}	\N	t	f	\N	\N	\N	\N	\N	f	\N	f	\N
o8m4s6mjtxe9	a3f41614-f448-4f52-d674-41d0d7298744	Encore	private	2026-12-31 19:32:33.389938+00	2026-12-31 19:32:33.389938+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N
32cdgkb8s9oh	d268861e-4676-4a42-d3ed-9fb9b6e065ed	Town hall	private	2026-12-31 19:32:39.944704+00	2026-12-31 19:33:39.721523+00	\N	2026-12-31 20:32:39.928852+00	t	\N	\N	\N	\N	{}	\N	\N	f	t	\N	{"users": ["blocked@example.org", "member@example.org"], "groups": ["staff"], "signed_in": false}	{"member@example.org": "2026-12-31T19:32:39.944704+00:00", "blocked@example.org": "2026-12-31T19:32:39.944704+00:00"}	Questions and answers	45	f	2026-12-31 19:32:41.445819+00	t	05e87e02-db2d-4a0f-8339-88528ee16728
98ty68vw8p38	d268861e-4676-4a42-d3ed-9fb9b6e065ed	Dress rehearsal	public	2026-12-31 19:33:41.268939+00	2026-12-31 19:33:41.268939+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	t	\N	t	\N
1c14a74q0vky	d268861e-4676-4a42-d3ed-9fb9b6e065ed	HEVC	public	2026-12-31 19:33:41.315991+00	2026-12-31 19:33:41.315991+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	original	\N	\N	\N	\N	f	\N	f	\N
8krxd5emftfg	a3f41614-f448-4f52-d674-41d0d7298744	keystone drill	private	2026-12-31 19:34:10.78086+00	2026-12-31 19:34:10.78086+00	\N	\N	f	\N	\N	{}	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N
g6gk85kjr9cr	a3f41614-f448-4f52-d674-41d0d7298744	Stalled	public	2026-12-31 19:34:10.899078+00	2026-12-31 19:34:10.899078+00	\N	\N	t	\N	\N	\N	\N	{}	\N	\N	f	f	\N	\N	\N	\N	\N	f	\N	f	\N
\.
COPY public.tokens (id, stream_id, made_by, action, single_use, ip, created_at, expires_at, revoked_at, code_hash, name, viewer_id, user_id) FROM stdin;
3d18a4c7-deda-0cf0-a782-9324f87a8991	x9rwn62tqejg	a3f41614-f448-4f52-d674-41d0d7298744	play	f	\N	2026-12-31 19:31:42+00	2026-12-31 20:31:42+00	\N	\N	\N	\N	\N
603a7649-3d24-ee94-b840-d0014bb20a62	x9rwn62tqejg	a3f41614-f448-4f52-d674-41d0d7298744	play	f	\N	2026-12-31 19:31:43+00	2026-12-31 20:31:43+00	\N	\N	\N	viewer-7	\N
ecf38dd5-9d4a-20d0-62ec-985761375f6c	x9rwn62tqejg	a3f41614-f448-4f52-d674-41d0d7298744	play	f	\N	2026-12-31 19:31:43+00	2027-01-01 19:31:43+00	\N	7f40b736dea5f5dd22eae78c2c290f19eb42f663a68fe72a979f874150e76c7f	Guests	\N	\N
70726576-6965-7714-f54e-a6b37e2ea118	x9rwn62tqejg	a3f41614-f448-4f52-d674-41d0d7298744	play	f	\N	2026-12-31 19:32:31+00	2026-12-31 19:33:31+00	\N	\N	\N	\N	\N
70726576-6965-77aa-f401-4e6cd339f890	x9rwn62tqejg	a3f41614-f448-4f52-d674-41d0d7298744	play	f	\N	2026-12-31 19:32:32+00	2026-12-31 19:33:32+00	\N	\N	\N	\N	\N
70726576-6965-77a5-b6f7-6af387f28d7d	x9rwn62tqejg	a3f41614-f448-4f52-d674-41d0d7298744	play	f	\N	2026-12-31 19:32:32+00	2026-12-31 19:33:32+00	\N	\N	\N	\N	\N
fda62fa7-68bb-54cd-5087-f1a38eefe032	o8m4s6mjtxe9	a3f41614-f448-4f52-d674-41d0d7298744	play	f	\N	2026-12-31 19:32:33+00	2026-12-31 20:32:33+00	\N	\N	\N	\N	\N
8a84f484-e921-30e4-0e7f-c72edd54e63c	32cdgkb8s9oh	d268861e-4676-4a42-d3ed-9fb9b6e065ed	play	f	\N	2026-12-31 19:32:40+00	2026-12-31 20:32:40+00	\N	\N	\N	\N	\N
67756573-74d2-de79-cdea-3dd28ca63b82	32cdgkb8s9oh	a02856eb-383b-2989-c703-ee430f689777	play	f	\N	2026-12-31 19:32:40+00	2028-01-01 20:32:39+00	\N	0af107f1591716d694419bf5d900be45be9f9d762a4073f02caf4d882a7466cc	Guest	guest-1	\N
67756573-74fd-df8a-3f67-74735d715d58	32cdgkb8s9oh	6f687b8f-395d-adc3-6033-ff0d2aea3b49	play	f	\N	2026-12-31 19:33:39.919523+00	2027-01-01 19:33:39.919523+00	\N	\N	Zoë member	user:6f687b8f395dadc36033ff0d2aea3b49	6f687b8f-395d-adc3-6033-ff0d2aea3b49
70726576-6965-7706-5c73-00dd206731ee	32cdgkb8s9oh	d268861e-4676-4a42-d3ed-9fb9b6e065ed	play	f	\N	2026-12-31 19:33:40+00	2026-12-31 20:33:40+00	\N	\N	\N	\N	\N
70726576-6965-773c-358f-e9bb8b184c84	1c14a74q0vky	a3f41614-f448-4f52-d674-41d0d7298744	play	f	\N	2026-12-31 19:34:09+00	2026-12-31 19:35:09+00	\N	\N	\N	\N	\N
94d30949-2513-6be0-d510-d4905118e55b	8krxd5emftfg	a3f41614-f448-4f52-d674-41d0d7298744	play	f	\N	2026-12-31 19:34:10+00	2027-01-01 20:34:10+00	\N	\N	\N	\N	\N
\.
COPY public.user_quotas (user_id, stored_bytes, live_streams, ingest_kbps, restreams, exceeded, exceeded_at, exceeded_detail, transcoded_streams) FROM stdin;
a3f41614-f448-4f52-d674-41d0d7298744	5000000000	9	20000	4	\N	\N	\N	2
\.
COPY public.users (id, email, password_hash, display_name, role, created_at, disabled_at, handle, company_subject, totp, totp_period, company_issuer, company_verified, watch_only, sso_groups, email_claimed_at) FROM stdin;
26cb14d4-e1ac-faf0-970f-dbc6c16a376c	admin@keystone.local	$argon2id$v=19$m=19456,t=2,p=1$L1w3p9iPCmD5wkeMovG2KQ$Zb8PcvuCi921Rb5Hdgb0iFiZDp7F7Dys12sO8EMZP7w	admin	admin	2026-12-31 19:31:36.605221+00	\N	admin	\N	\N	0	\N	\N	f	{}	2026-12-31 19:31:36.605221+00
d268861e-4676-4a42-d3ed-9fb9b6e065ed	host@example.org	$argon2id$v=19$m=19456,t=2,p=1$fjJqy4/fYRC+Tndv1ZV0PQ$9etjcZqk0FJRTjNwQwOIfq7vW/uWCAuSSe9ZfmtUe9k	Zoë host	user	2026-12-31 19:31:39.892955+00	\N	zoe-host	\N	\N	0	\N	\N	f	{}	2026-12-31 19:31:39.892955+00
a02856eb-383b-2989-c703-ee430f689777	manager@example.org	$argon2id$v=19$m=19456,t=2,p=1$vaWcpksDYxB7towYizgxqg$3hozpNS7I7jHxSRGn6p+HlV7el5YZ9XhuYS10Pcgm08	Zoë manager	user	2026-12-31 19:31:40.051263+00	\N	zoe-manager	\N	\N	0	\N	\N	f	{}	2026-12-31 19:31:40.051263+00
e91c956b-aa21-7fcb-6563-fb085feddb81	blocked@example.org	$argon2id$v=19$m=19456,t=2,p=1$ZbSlHLXaVQIKjf5Tokd3ow$qR3HDZhiSB/tKbD8VDNz83DSmuEvvu2AvdKF3zB5r58	Zoë blocked	user	2026-12-31 19:31:40.417743+00	\N	zoe-blocked	\N	\N	0	\N	\N	f	{}	2026-12-31 19:31:40.417743+00
b678f63d-9b26-db93-58b3-fe0b277de5e1	stranger@example.org	$argon2id$v=19$m=19456,t=2,p=1$B3wqotYXupYohK4Jxm+W0g$wMTEtx27HxAJra5JHewAJ/iMAaBt4jE3k+OMYmVJTCk	Zoë stranger	user	2026-12-31 19:31:40.598719+00	\N	zoe-stranger	\N	\N	0	\N	\N	f	{}	2026-12-31 19:31:40.598719+00
f44c9b08-6645-80bc-06b3-4e4e81c95f41	careful@example.org	$argon2id$v=19$m=19456,t=2,p=1$olajJ2PryzEISU+92aQuMw$XsYBzoEUoLKgrZ4PbID3whjml/33E7+3gcSiEGE61Xc	Zoë careful	user	2026-12-31 19:31:39.743608+00	\N	zoe-careful	\N	\\x8fa405c7cc6a08fa0611146614e4c78bd22f121f943b39e00825b20e2770961f6490597e376fb777eebd0a48a7718591	59958183	\N	\N	f	{}	2026-12-31 19:31:39.743608+00
a3f41614-f448-4f52-d674-41d0d7298744	owner@example.org	$argon2id$v=19$m=19456,t=2,p=1$sm63zkgyLVthicb6I5b7WQ$PvrX09NoXeq8Q/uC2NVKU9/Cuj9qQJBUrmK16JdnMIM	Zoë owner	admin	2026-12-31 19:31:39.558208+00	\N	renamed	\N	\N	0	\N	\N	f	{}	2026-12-31 19:31:39.558208+00
2dfc741b-9f47-3ccc-74d7-e6f1c20ec2cc	invited@example.org	$argon2id$v=19$m=19456,t=2,p=1$IbkikOvTYCnldkkmxvWSow$EyCVMYljPtIr4KaNd0cpVoyWckYtukZ/akmbRPR/MeI	invited	user	2026-12-31 19:31:42.624017+00	\N	invited	\N	\N	0	\N	\N	f	{}	\N
6f687b8f-395d-adc3-6033-ff0d2aea3b49	member@example.org	$argon2id$v=19$m=19456,t=2,p=1$Qrvd9x0mao4va807gedDiw$5EUYxvAD8B5QxEecEQrw/3mO5Ro4VIEXyayZcg1VvcY	Zoë member	user	2026-12-31 19:31:40.277199+00	\N	zoe-member	\N	\N	0	\N	\N	t	{}	2026-12-31 19:31:40.277199+00
\.
COPY public.view_totals (stream_id, started_hour, ended_hour, views, bytes, watched) FROM stdin;
x9rwn62tqejg	2026-12-31 19:00:00+00	2026-12-31 19:00:00+00	1	11416	00:00:01.994
\.
COPY public.views (id, stream_id, protocol, edge, ip, started_at, ended_at, reason, bytes, first_picture_ms, round_trip_ms, jitter_ms, loss_percent, stalled_ms, rendition, viewer_id, user_id, token_name) FROM stdin;
9ea80513-ee0a-ca09-3982-f010d3794c14	x9rwn62tqejg	rtmp	edge-bf1lm967	127.0.0.1	2026-12-31 19:31:45.818+00	2026-12-31 19:31:47.812+00	client_left	11416	\N	\N	\N	\N	\N	\N	\N	\N	Guests
\.
COPY public.webhooks (id, url, events, enabled, secret, previous_secret, previous_until, created_at, paused_until, owner_id) FROM stdin;
4d5fa2e7-5570-4e32-bf84-452e99bf1f65	http://127.0.0.1:43847/	{stream.live,stream.ended,stream.encoder_changed,session.started,session.ended,recording.ready}	t	\\xc66a1daf2d059e0a31396a4fc643910cddd7e6d99fc464e955c35267be1fa5db59a2c6ceeb1f51940dadd54b3293eb9d3c154d3d4ab8a9d305282747	\N	\N	2026-12-31 19:31:43.641647+00	1970-01-01 00:00:00+00	\N
\.
SELECT pg_catalog.setval('public.attendance_id_seq', 1, true);
SELECT pg_catalog.setval('public.audit_log_id_seq', 61, true);
SELECT pg_catalog.setval('public.events_seq_seq', 26, true);
SELECT pg_catalog.setval('public.owed_kicks_id_seq', 2, true);
SELECT pg_catalog.setval('public.recording_pauses_id_seq', 2, true);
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
ALTER TABLE ONLY public.recording_captions
    ADD CONSTRAINT recording_captions_pkey PRIMARY KEY (recording_id, language);
ALTER TABLE ONLY public.recording_checks
    ADD CONSTRAINT recording_checks_pkey PRIMARY KEY (recording_id, session_id);
ALTER TABLE ONLY public.recording_copies
    ADD CONSTRAINT recording_copies_pkey PRIMARY KEY (original, copy);
ALTER TABLE ONLY public.recording_edges
    ADD CONSTRAINT recording_edges_pkey PRIMARY KEY (edge);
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
CREATE INDEX deliveries_event ON public.deliveries USING btree (event);
CREATE INDEX deliveries_open ON public.deliveries USING btree (webhook_id, state, event) WHERE (state <> 'delivered'::text);
CREATE INDEX events_at ON public.events USING btree (at);
CREATE INDEX events_personal ON public.events USING btree (((data ->> 'stream'::text))) WHERE ((data ?| '{description,metadata,viewer_id}'::text[]) OR ((data ->> 'title'::text) <> 'Deleted stream'::text));
CREATE UNIQUE INDEX events_started ON public.events USING btree (subject) WHERE (type = 'session.started'::text);
CREATE INDEX merged_views_view ON public.merged_views USING btree (view_id);
CREATE INDEX outputs_of ON public.outputs USING btree (stream_id, created_at);
CREATE INDEX owed_kicks_due ON public.owed_kicks USING btree (next_at);
CREATE INDEX reconnects_broadcast ON public.reconnects USING btree (broadcast_id);
CREATE INDEX reconnects_of ON public.reconnects USING btree (stream_id, resumed_at);
CREATE INDEX recording_copies_copy ON public.recording_copies USING btree (copy);
CREATE INDEX recording_pauses_of ON public.recording_pauses USING btree (stream_id, started_at);
CREATE UNIQUE INDEX recording_pauses_open ON public.recording_pauses USING btree (stream_id) WHERE (ended_at IS NULL);
CREATE INDEX recordings_active ON public.recordings USING btree (started_at) WHERE ((finished_at IS NULL) AND (deleted_at IS NULL));
CREATE INDEX recordings_deleted ON public.recordings USING btree (deleted_at) WHERE (deleted_at IS NOT NULL);
CREATE INDEX recordings_expiry ON public.recordings USING btree (stream_id, finished_at) WHERE ((deleted_at IS NULL) AND (NOT keep));
CREATE INDEX recordings_leased ON public.recordings USING btree (edge) WHERE (edge IS NOT NULL);
CREATE INDEX recordings_of ON public.recordings USING btree (stream_id, started_at DESC, id DESC);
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
CREATE INDEX streams_newest ON public.streams USING btree (created_at DESC, id DESC) WHERE (deleted_at IS NULL);
CREATE INDEX streams_of ON public.streams USING btree (owner_id, created_at DESC, id DESC) WHERE (deleted_at IS NULL);
CREATE INDEX streams_scheduled ON public.streams USING btree (starts_at) WHERE ((starts_at IS NOT NULL) AND (deleted_at IS NULL));
CREATE INDEX streams_to_erase ON public.streams USING btree (deleted_at) WHERE ((deleted_at IS NOT NULL) AND (erased_at IS NULL));
CREATE INDEX tokens_expiry ON public.tokens USING btree (expires_at);
CREATE INDEX tokens_of ON public.tokens USING btree (stream_id, created_at DESC, id DESC);
CREATE INDEX tokens_revoked_of ON public.tokens USING btree (stream_id, revoked_at) WHERE (revoked_at IS NOT NULL);
CREATE INDEX tokens_user ON public.tokens USING btree (user_id, stream_id) WHERE (user_id IS NOT NULL);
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
ALTER TABLE ONLY public.deliveries
    ADD CONSTRAINT deliveries_event_fkey FOREIGN KEY (event) REFERENCES public.events(seq) ON DELETE CASCADE;
ALTER TABLE ONLY public.deliveries
    ADD CONSTRAINT deliveries_webhook_id_fkey FOREIGN KEY (webhook_id) REFERENCES public.webhooks(id) ON DELETE CASCADE;
ALTER TABLE ONLY public.drills
    ADD CONSTRAINT drills_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES public.streams(id) ON DELETE CASCADE;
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

-- Version 0.6. It removes what let 0.4 run on this database, and keeps 0.5 from running on it (docs/upgrade.md).

-- Version 0.5 accepts any newer schema, but neither migrates, nor becomes ready, nor admits a client without this table.
ALTER TABLE secrets RENAME TO cluster_secrets;
CREATE FUNCTION refuse_version_0_5() RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RAISE 'this database was migrated for Keystone 0.6 or later: install that version, or restore the backup from before the upgrade';
END $$;
CREATE VIEW secrets AS SELECT * FROM cluster_secrets WHERE refuse_version_0_5();

DROP FUNCTION can_rewind, manages, may_download, may_download_stream, may_watch, recording_is_visible, recording_is_withheld,
    recording_trim, rehearsal_of, token_audience;

-- An expired recording was also stored as a kept draft with an empty trim. One that is no draft was published by 0.4, and comes back.
UPDATE recordings r SET
    expired_at = CASE WHEN r.draft THEN r.expired_at END,
    is_spared = r.draft AND r.is_spared,
    keep = NOT r.draft,
    draft = r.draft AND (r.expired_draft IS NOT FALSE OR r.private AND s.review_recordings),
    trim_to_ms = CASE WHEN r.trim_to_ms = 0 THEN r.expired_trim_to_ms ELSE r.trim_to_ms END
FROM streams s WHERE s.id = r.stream_id AND r.expired_at IS NOT NULL;

DROP INDEX recordings_expiry;
CREATE INDEX recordings_expiry ON recordings (stream_id, finished_at) WHERE deleted_at IS NULL AND expired_at IS NULL AND NOT keep;

-- The length that a recording has in a programme.
CREATE OR REPLACE FUNCTION trimmed_ms(r recordings) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT greatest(least(r.duration_ms, r.trim_to_ms) - coalesce(r.trim_from_ms, 0), 0)
$$;

CREATE OR REPLACE FUNCTION needs_token(recording uuid) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT r.private OR r.draft OR r.expired_at IS NOT NULL OR s.visibility = 'private'
        OR coalesce(r.trim_from_ms, 0) > 0 OR r.trim_to_ms IS NOT NULL
    FROM recordings r JOIN streams s ON s.id = r.stream_id WHERE r.id = recording
$$;

-- Every replay says for whom it is, and one for the audience is private. It was closed to the public already, so no trigger may react.
UPDATE recordings r SET published_for = CASE WHEN s.visibility = 'private' THEN 'audience' ELSE 'everyone' END
FROM streams s WHERE s.id = r.stream_id AND r.published_for IS NULL AND r.trim_from_ms IS NOT NULL AND NOT r.draft AND NOT r.private;
ALTER TABLE recordings DISABLE TRIGGER recordings_unpublished, DISABLE TRIGGER recordings_programmes;
UPDATE recordings SET private = true WHERE published_for = 'audience' AND NOT private;
ALTER TABLE recordings ENABLE TRIGGER recordings_unpublished, ENABLE TRIGGER recordings_programmes;

-- A replay for the audience stays published when review begins.
CREATE OR REPLACE FUNCTION streams_review() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE recordings SET draft = true
    WHERE stream_id = NEW.id AND NOT draft AND (private OR stopped_at IS NULL) AND published_for IS DISTINCT FROM 'audience';
    RETURN NULL;
END $$;

-- A recording that 0.3 or earlier left running can be weeks long, which retention would delete at once.
UPDATE recordings SET keep = true WHERE predates_rollover AND stopped_at IS NULL;

CREATE OR REPLACE FUNCTION roll_over(recording uuid, holder text, cut timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    stream streams;
    ended  recordings;
BEGIN
    -- Without this lock, a concurrent change of the stream's visibility would miss the new recording.
    SELECT * INTO stream FROM streams WHERE id = (SELECT stream_id FROM recordings WHERE id = recording) FOR SHARE;
    UPDATE recordings SET stopped_at = cut, next = gen_random_uuid()
    WHERE id = recording AND edge = holder AND stopped_at IS NULL AND started_at < cut
      AND EXISTS (SELECT 1 FROM claims WHERE stream_id = stream.id AND state = 'live')
    RETURNING * INTO ended;
    IF FOUND THEN
        INSERT INTO recordings (id, stream_id, title, started_at, series_started_at, continues, private, edge, turn, lease_until)
        VALUES (ended.next, stream.id, stream.title, cut, coalesce(ended.series_started_at, ended.started_at), true,
            recording_stays_private(ended) OR (stream.private_media_at > cut - interval '40 seconds') IS TRUE, holder, 1, ended.lease_until);
    END IF;
END $$;

ALTER TABLE recordings DROP COLUMN expired_draft, DROP COLUMN expired_trim_to_ms, DROP COLUMN predates_rollover;
ALTER TABLE recording_store DROP COLUMN reported_at;

-- The manager has not accepted yet.
ALTER TABLE stream_managers ADD COLUMN pending boolean NOT NULL DEFAULT false;
INSERT INTO stream_managers (stream_id, user_id, added_at, pending)
SELECT stream_id, user_id, added_at, true FROM manager_offers ON CONFLICT DO NOTHING;
DROP TABLE manager_offers;

-- The SSO provider does not vouch for the email, so it joins no audience. This was stored as a claim in the year 9999.
ALTER TABLE users ADD COLUMN email_distrusted boolean NOT NULL DEFAULT false;
UPDATE users SET email_distrusted = true, email_claimed_at = now() WHERE email_claimed_at >= '9999-01-01 00:00 UTC';

CREATE OR REPLACE FUNCTION users_email_claimed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.email_claimed_at := now();
    NEW.email_distrusted := false;
    RETURN NEW;
END $$;

CREATE OR REPLACE FUNCTION claims_resume() RETURNS trigger LANGUAGE plpgsql AS $$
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
    INSERT INTO events (type, subject, data)
    SELECT 'stream.encoder_changed', 'stream/' || s.id, jsonb_build_object(
        'stream', s.id, 'title', s.title, 'owner', id_text(s.owner_id), 'broadcast', id_text(lost.id), 'protocol', NEW.protocol,
        'active_encoder', CASE WHEN is_backup THEN 'backup' ELSE 'primary' END, 'reason', lost.reason)
    FROM streams s WHERE s.id = NEW.stream_id AND is_backup <> lost.backup;
    NEW.broadcast_id := lost.id;
    RETURN NEW;
END $$;

-- Ends the credentials that an account made for another owner's stream, if it no longer manages that. Guests keep the links of a
-- closed account. control-api does this with each change of an account, but a restore brings credentials back, and 0.4 left some.
CREATE FUNCTION withdraw_leftovers() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    departed record;
BEGIN
    FOR departed IN
        SELECT DISTINCT s.id AS stream, made_by AS maker, a.id IS NULL OR a.disabled_at IS NOT NULL AS is_closed FROM (
            SELECT stream_id, made_by, code_hash IS NOT NULL AS is_link FROM tokens
            WHERE user_id IS NULL AND revoked_at IS NULL AND expires_at > now()
            UNION SELECT stream_id, made_by, false FROM stream_keys WHERE coalesce(expires_at > now(), true)
            UNION SELECT stream_id, made_by, false FROM clips
            UNION SELECT stream_id, made_by, false FROM sources WHERE consented <> '{}'
            -- 0.4 did not record who turned a restream on again.
            UNION SELECT stream_id, made_by, false FROM outputs o WHERE enabled AND NOT EXISTS (
                SELECT 1 FROM audit_log WHERE target = 'stream/' || o.stream_id AND action = 'stream.update_output'
                  AND actor <> o.made_by AND detail -> 'enabled' = 'true')
        ) made JOIN streams s ON s.id = stream_id LEFT JOIN users a ON a.id = made_by
        WHERE s.deleted_at IS NULL AND made_by <> s.owner_id AND CASE WHEN a.id IS NULL OR a.disabled_at IS NOT NULL THEN NOT is_link
            ELSE a.role <> 'admin' AND NOT EXISTS (SELECT 1 FROM stream_managers m WHERE m.stream_id = s.id AND m.user_id = a.id) END
    LOOP
        UPDATE outputs SET enabled = false WHERE stream_id = departed.stream AND made_by = departed.maker;
        UPDATE sources SET consented = '{}' WHERE stream_id = departed.stream AND made_by = departed.maker;
        UPDATE downloads SET credential = gen_random_uuid(), streams = array_remove(streams, departed.stream)
        WHERE made_by = departed.maker AND departed.stream = ANY (streams);
        DELETE FROM clips WHERE stream_id = departed.stream AND made_by = departed.maker;
        UPDATE tokens SET revoked_at = now()
        WHERE stream_id = departed.stream AND made_by = departed.maker AND user_id IS NULL AND revoked_at IS NULL
          AND (code_hash IS NULL OR NOT departed.is_closed);
        UPDATE stream_keys SET expires_at = now()
        WHERE stream_id = departed.stream AND made_by = departed.maker AND coalesce(expires_at > now(), true);
        -- If that was the main key, nobody knows the new one. Rotating it gives a usable one.
        INSERT INTO stream_keys (hash, stream_id) VALUES (encode(sha256(uuid_send(gen_random_uuid())), 'hex'), departed.stream)
        ON CONFLICT DO NOTHING;
        INSERT INTO audit_log (action, target, detail)
        VALUES ('stream.withdraw_credentials', 'stream/' || departed.stream, jsonb_build_object('user', id_text(departed.maker)));
    END LOOP;
END $$;
SELECT withdraw_leftovers();

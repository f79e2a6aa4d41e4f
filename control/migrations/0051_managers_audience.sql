-- Managers, audiences and accounts that only watch (docs/access.md).

ALTER TABLE users
    ADD COLUMN watch_only       boolean NOT NULL DEFAULT false,
    -- As of its latest SSO sign-in.
    ADD COLUMN sso_groups       text[] NOT NULL DEFAULT '{}',
    -- When its holder typed its email. NULL if an administrator or the identity provider gave it.
    ADD COLUMN email_claimed_at timestamptz DEFAULT now();

CREATE FUNCTION users_email_claimed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.email_claimed_at := now();
    RETURN NEW;
END $$;
CREATE TRIGGER users_email_claimed BEFORE UPDATE OF email ON users FOR EACH ROW
    WHEN (lower(NEW.email) <> lower(OLD.email)) EXECUTE FUNCTION users_email_claimed();

CREATE TABLE stream_managers (
    stream_id text NOT NULL REFERENCES streams (id) ON DELETE CASCADE,
    user_id   uuid NOT NULL REFERENCES users (id) ON DELETE CASCADE,
    added_at  timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (stream_id, user_id)
);
CREATE INDEX stream_managers_user ON stream_managers (user_id);

CREATE TABLE blocked_viewers (
    stream_id text NOT NULL REFERENCES streams (id) ON DELETE CASCADE,
    user_id   uuid NOT NULL REFERENCES users (id) ON DELETE CASCADE,
    added_at  timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (stream_id, user_id)
);
CREATE INDEX blocked_viewers_user ON blocked_viewers (user_id);

-- NULL: the stream's owner.
ALTER TABLE stream_keys ADD COLUMN made_by uuid;
ALTER TABLE outputs ADD COLUMN made_by uuid;

-- The account that took this token for itself.
ALTER TABLE tokens ADD COLUMN user_id uuid;
CREATE INDEX tokens_user ON tokens (user_id, stream_id) WHERE user_id IS NOT NULL;

CREATE FUNCTION users_token_names() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE tokens SET name = NULL WHERE user_id = OLD.id;
    RETURN NULL;
END $$;
CREATE TRIGGER users_token_names AFTER DELETE ON users FOR EACH ROW EXECUTE FUNCTION users_token_names();

ALTER TABLE streams
    ADD COLUMN audience     jsonb,
    -- Maps each email of the audience to when it was listed.
    ADD COLUMN listed_since jsonb;
CREATE INDEX streams_audience ON streams (id) WHERE audience IS NOT NULL AND deleted_at IS NULL;

CREATE FUNCTION streams_listed_since() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.listed_since := (SELECT jsonb_object_agg(lower(email), coalesce(OLD.listed_since -> lower(email), to_jsonb(now())))
                         FROM jsonb_array_elements_text(NEW.audience -> 'users') email);
    RETURN NEW;
END $$;
CREATE TRIGGER streams_listed_since BEFORE UPDATE OF audience ON streams FOR EACH ROW EXECUTE FUNCTION streams_listed_since();

-- Whether an account is the stream's owner or one of its managers.
CREATE FUNCTION manages(stream text, account uuid) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT EXISTS (SELECT 1 FROM streams WHERE id = stream AND owner_id = account)
        OR EXISTS (SELECT 1 FROM stream_managers WHERE stream_id = stream AND user_id = account)
$$;

-- Whether an account may take a play token for itself.
-- Registration verifies no email, so typing a listed address afterwards does not make anyone a member.
CREATE FUNCTION may_watch(stream text, account uuid) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (
        SELECT 1 FROM streams s, users u WHERE s.id = stream AND s.deleted_at IS NULL AND u.id = account AND u.disabled_at IS NULL AND (
            NOT EXISTS (SELECT 1 FROM blocked_viewers WHERE stream_id = stream AND user_id = account) AND (
                s.visibility <> 'private' OR s.audience -> 'signed_in' = 'true'
                OR u.company_subject IS NOT NULL AND s.audience -> 'groups' ?| u.sso_groups
                OR (s.listed_since ->> lower(u.email))::timestamptz > coalesce(u.email_claimed_at, '-infinity'))
            OR u.role = 'admin' OR manages(stream, account)));
END $$;

-- Whether a sign-in or API key is valid, and may download this stream's recordings.
CREATE FUNCTION may_download_stream(credential uuid, stream text) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT EXISTS (SELECT 1 FROM users WHERE disabled_at IS NULL AND (role = 'admin' OR manages(stream, id)) AND id = ANY (ARRAY(
        SELECT user_id FROM refresh_families WHERE id = credential AND revoked_at IS NULL
        UNION ALL SELECT user_id FROM api_keys WHERE id = credential)))
$$;

-- Binds the token id in download URLs to the sign-in or API key that requested them. A row outlives that credential.
CREATE TABLE downloads (
    token        uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    credential   uuid NOT NULL UNIQUE,
    requested_at timestamptz NOT NULL DEFAULT now()
);

-- Whether a sign-in or API key is valid, and may download this owner's recordings.
CREATE FUNCTION may_download(credential uuid, owner uuid) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT EXISTS (SELECT 1 FROM users WHERE disabled_at IS NULL AND (id = owner OR role = 'admin') AND id IN (
        SELECT user_id FROM refresh_families WHERE id = credential AND revoked_at IS NULL
        UNION ALL SELECT user_id FROM api_keys WHERE id = credential))
$$;

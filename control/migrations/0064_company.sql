-- What SSO sign-ins show, pending invitations and the mail queue (docs/company-login.md, docs/mail.md).

ALTER TABLE users
    -- At its latest SSO sign-in, the provider left its groups out because they were too many.
    ADD COLUMN sso_groups_overage boolean NOT NULL DEFAULT false,
    -- An administrator's latest SSO sign-in, as JSON. jsonb would refuse a claim with a NUL.
    ADD COLUMN sso_claims         text,
    -- The unusable password hash that it was invited with. The invitation is pending until any release replaces `password_hash`.
    ADD COLUMN invited_with       text;

-- Only an invitation expires a week after its account was made.
UPDATE users u SET invited_with = password_hash FROM password_resets r
WHERE r.user_id = u.id AND NOT r.self_service AND abs(extract(epoch FROM r.expires_at - u.created_at) - 7 * 86400) < 60
    AND NOT EXISTS (SELECT 1 FROM refresh_families WHERE user_id = u.id);

-- A code from the sign-in page, beside a valid one from an administrator. They share a row, so that version 0.4 revokes both.
ALTER TABLE password_resets
    ADD COLUMN requested_hash       text UNIQUE CHECK (length(requested_hash) = 64),
    ADD COLUMN requested_expires_at timestamptz;

CREATE TABLE mail_queue (
    id         uuid PRIMARY KEY,
    user_id    uuid NOT NULL REFERENCES users (id) ON DELETE CASCADE,
    invitation boolean NOT NULL,
    code_hash  text NOT NULL,
    -- Sealed. NULL once the server has refused the message for good.
    code       bytea,
    created_at timestamptz NOT NULL DEFAULT now(),
    due_at     timestamptz NOT NULL,
    tries      integer NOT NULL DEFAULT 0,
    error      text
);
CREATE INDEX mail_queue_user ON mail_queue (user_id);
CREATE INDEX mail_queue_due ON mail_queue (invitation, due_at) WHERE code IS NOT NULL;

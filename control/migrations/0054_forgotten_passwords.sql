-- Access to a mailbox does not replace the second factor. Only an administrator's reset link removes that.
ALTER TABLE password_resets ADD COLUMN self_service boolean NOT NULL DEFAULT false;

-- Viewer limits, the usage ledger and expected audiences (docs/limits.md, docs/usage.md, docs/scaling.md). Version 0.4 reads none of it.

ALTER TABLE streams ADD COLUMN max_viewers integer, ADD COLUMN expected_viewers integer;
CREATE INDEX streams_expected ON streams (starts_at) WHERE expected_viewers IS NOT NULL;
ALTER TABLE tokens ADD COLUMN max_viewers integer;
ALTER TABLE user_quotas
    ADD COLUMN max_viewers bigint CHECK (max_viewers >= -1),
    ADD COLUMN monthly_sent_bytes bigint CHECK (monthly_sent_bytes >= -1);

-- What edges enforce for an account. control-api derives it from the default quotas, the overrides and the ledger.
CREATE TABLE account_limits (
    user_id     uuid PRIMARY KEY REFERENCES users (id) ON DELETE CASCADE,
    max_viewers bigint,
    -- 'available', 'low' or 'used_up'.
    traffic     text NOT NULL
);

-- It has no foreign keys, because it outlasts streams and accounts.
CREATE TABLE usage_ledger (
    day        date NOT NULL,
    account_id uuid NOT NULL,
    stream     text NOT NULL,
    kind       text NOT NULL,
    -- Empty for none.
    region     text NOT NULL,
    millis     bigint NOT NULL,
    bytes      bigint NOT NULL,
    PRIMARY KEY (account_id, day, stream, kind, region)
);
CREATE INDEX usage_ledger_day ON usage_ledger (day);

-- The latest report of each edge that is in the ledger.
CREATE TABLE usage_reports (
    edge     text PRIMARY KEY,
    sequence bigint NOT NULL,
    at       timestamptz NOT NULL DEFAULT now()
);

-- What an edge pulls and publishes as a stream: an address, or recordings.
CREATE TABLE sources (
    id            uuid PRIMARY KEY,
    stream_id     text NOT NULL UNIQUE REFERENCES streams (id) ON DELETE CASCADE,
    -- What its claims name as their credential.
    credential    text NOT NULL,
    -- The scheme, host and port, and the whole address, sealed.
    server        text,
    address       bytea,
    recordings    uuid[] NOT NULL,
    start_at      timestamptz,
    repeats       boolean NOT NULL,
    mode          text NOT NULL CHECK (mode IN ('always', 'on_demand')),
    backup        boolean NOT NULL,
    zone          text CHECK (length(zone) BETWEEN 1 AND 64),
    -- Until when viewers need an on-demand source.
    wanted_until  timestamptz,
    -- As its edge reported last.
    state         text NOT NULL DEFAULT 'connecting',
    error         text,
    edge          text,
    taken_at      timestamptz,
    lease_until   timestamptz NOT NULL DEFAULT now(),
    -- The edge that is handing it over.
    previous_edge text,
    released_at   timestamptz,
    CHECK ((address IS NULL) = (server IS NULL) AND (address IS NULL) = (start_at IS NOT NULL))
);
CREATE INDEX sources_edge ON sources (edge);

-- Viewers get the stream's cover and silence while its encoder is away.
ALTER TABLE streams ADD COLUMN slate boolean NOT NULL DEFAULT false;

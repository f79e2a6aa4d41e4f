-- The last checkpoint of each open session's view, from which the view is stored if the session is lost.
-- Every row is rewritten several times a minute, so half of each page is left free for updates in place.
CREATE TABLE open_views (
    id         uuid NOT NULL,
    started_at timestamptz NOT NULL,
    view       jsonb NOT NULL,
    saved_at   timestamptz NOT NULL,
    -- Since when control-api has not found the session.
    missed_at  timestamptz,
    PRIMARY KEY (id, started_at)
) WITH (fillfactor = 50);

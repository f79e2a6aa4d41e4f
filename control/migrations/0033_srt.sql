CREATE TABLE srt_passphrases (
    -- Binds the sealed value to its row.
    id         uuid PRIMARY KEY,
    stream_id  text NOT NULL UNIQUE REFERENCES streams (id) ON DELETE CASCADE,
    passphrase bytea NOT NULL
);

-- Recent failures of media nodes that were carrying a stream's publisher.
CREATE TABLE node_failures (
    stream_id text NOT NULL REFERENCES streams (id) ON DELETE CASCADE,
    node      text NOT NULL,
    service   text NOT NULL,
    at        timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (stream_id, node, service)
);

-- Invalid media ends the broadcast at once, so that its owner sees why.
CREATE OR REPLACE FUNCTION reconnect_waits(reason text, protocol text, has_successor boolean) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE
        WHEN reason IN ('kicked', 'revoked') THEN 'nothing'
        WHEN reason = 'taken_over' THEN 'outputs'
        WHEN reason NOT IN ('client_left', 'invalid_media') OR has_successor THEN 'broadcast'
        WHEN protocol = 'webrtc' THEN 'nothing'
        ELSE 'outputs' END
$$;

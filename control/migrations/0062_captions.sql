-- Uploaded captions (docs/recordings.md). Those of the broadcast itself are stored with its segments.

ALTER TABLE recordings ADD COLUMN captions_revision bigint NOT NULL DEFAULT 0;

CREATE TABLE recording_captions (
    recording_id uuid NOT NULL REFERENCES recordings (id) ON DELETE CASCADE,
    language text NOT NULL,
    captions jsonb NOT NULL,
    PRIMARY KEY (recording_id, language)
);

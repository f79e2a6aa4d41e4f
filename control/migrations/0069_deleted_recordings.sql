-- Deleted recordings whose rows are gone, and of which a spool may still hold segments.
CREATE TABLE deleted_recordings (
    id uuid PRIMARY KEY
);

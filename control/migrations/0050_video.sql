-- Which video a stream records. NULL: the installation's default.
ALTER TABLE streams ADD COLUMN video text CHECK (video IN ('original', 'h264'));

-- Defaults that depend on the release with which the installation began. Exactly one row.
CREATE TABLE installation (
    singleton     boolean PRIMARY KEY DEFAULT true CHECK (singleton),
    default_video text NOT NULL
);
INSERT INTO installation (default_video)
SELECT CASE WHEN EXISTS (SELECT 1 FROM users) OR EXISTS (SELECT 1 FROM secrets) THEN 'h264' ELSE 'original' END;

-- `control-api migrate` gets here with a marked node only once EDGE_SRT_REQUIRE_ENCRYPTION is set.
ALTER TABLE nodes DROP COLUMN srt_encrypted;

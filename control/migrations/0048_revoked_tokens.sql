-- Every read of a stream's status checks whether one of its tokens has been revoked since the last.
CREATE INDEX tokens_revoked_of ON tokens (stream_id, revoked_at) WHERE revoked_at IS NOT NULL;

-- Equals session_id while the standby is a twin (docs/reconnect.md). It names the session, so an older control-api need not reset it.
ALTER TABLE standbys ADD COLUMN twin_session uuid;

//! Recordings of earlier releases after an upgrade.

use crate::helpers::Database;
use control::store::migrate::migrate;

/// Reverts migration 36, after a stream got recordings from before and after migration 27.
const RELEASE_0_2: &str = "
    DROP FUNCTION recording_awaits_check; DROP TABLE recording_checks, recording_holes;
    ALTER TABLE recordings DROP missing_track; ALTER TABLE recording_edges DROP marker;
    INSERT INTO users (id, email, password_hash, display_name, role) VALUES (gen_random_uuid(), 'a@example.com', 'x', 'A', 'user');
    INSERT INTO streams (id, owner_id, title, visibility) SELECT v || '-cam', id, v, v FROM users, unnest('{private,public}'::text[]) v;
    INSERT INTO recordings (stream_id, title, started_at, stopped_at) VALUES
        ('private-cam', 'old', now() - interval '1 year', now()), ('private-cam', 'published', now() - interval '1 year', now()),
        ('private-cam', 'made while public', now(), now()), ('public-cam', 'public', now() - interval '1 year', now());
    UPDATE recordings SET private = false;
    INSERT INTO audit_log (action, target, detail)
    SELECT 'recording.publish', 'stream/private-cam', jsonb_build_object('recording', id_text(id)) FROM recordings WHERE title = 'published'";

#[actix_web::test]
async fn recordings_that_version_0_1_made_of_private_streams_become_private() {
    let database = Database::empty().await;
    migrate(&database.url.clone().into()).await.unwrap();
    database.run(RELEASE_0_2).await;
    database.run(include_str!("../../../migrations/0036_recording_checks.sql")).await;
    assert_eq!(database.count("recordings WHERE private = (title = 'old')").await, 4);
    database.drop_it().await;
}

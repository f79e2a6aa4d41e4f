//! Compares what every caller gets of every recording in version 0.4, and after the migration to the one rule.

use crate::helpers::Database;
use control::store::pg::{Pg, recordings::playback};
use proto::{RecordingId, StreamId, TokenId, internal::RecordingAccessRequest};
use serde_json::{Value, json};

/// The name of the first migration after version 0.4.
const FIRST_NEW: &str = "0063";

/// Every combination of a stream's state and a recording's labels, stored without triggers. A token's name says who holds it.
const STATES: &str = "
    SET session_replication_role = replica;
    INSERT INTO users (id, email, password_hash, display_name, role, handle, email_claimed_at)
    SELECT md5(name)::uuid, name || '@example.com', 'x', name, 'user', name, NULL FROM unnest('{owner,manager,member,stranger,demoted}'::text[]) name;
    CREATE TEMP TABLE shapes AS
    SELECT 's' || row_number() OVER () AS id, * FROM unnest('{private,public}'::text[]) visibility, unnest('{f,t}'::bool[]) has_audience,
        unnest('{offline,live,rehearsal,camera}'::text[]) state;
    INSERT INTO streams (id, owner_id, title, visibility, rehearsal, audience, listed_since)
    SELECT id, md5('owner')::uuid, state, visibility, state = 'rehearsal', CASE WHEN has_audience THEN '{\"users\": [\"member@example.com\"]}'::jsonb END,
        CASE WHEN has_audience THEN jsonb_build_object('member@example.com', now()) END FROM shapes;
    INSERT INTO stream_managers (stream_id, user_id) SELECT id, md5('manager')::uuid FROM shapes;
    INSERT INTO broadcasts (id, stream_id, node, protocol, epoch, session_id, started_at)
    SELECT gen_random_uuid(), id, 'n', 'rtmp', 1, gen_random_uuid(), now() - interval '2 hours' FROM shapes WHERE state <> 'offline';
    INSERT INTO sources (id, stream_id, credential, server, address, mode, backup, recordings, repeats)
    SELECT gen_random_uuid(), id, id, 'rtsp://camera', 'sealed', 'always', false, '{}', false FROM shapes WHERE state = 'camera';
    INSERT INTO recordings (stream_id, title, private, draft, trim_from_ms, started_at, stopped_at, finished_at, duration_ms)
    SELECT id, 'r', private, draft, trim, ended - interval '1 minute', ended, ended, 60000
    FROM shapes, unnest('{f,t}'::bool[]) private, unnest('{f,t}'::bool[]) draft, unnest('{NULL,5000}'::int8[]) trim,
        unnest(ARRAY[now() - interval '3 hours', now() - interval '1 hour']) ended;
    INSERT INTO tokens (id, stream_id, name, made_by, user_id, code_hash, action, single_use, expires_at)
    SELECT encode(prefix::bytea || substr(uuid_send(gen_random_uuid()), length(prefix) + 1), 'hex')::uuid, s.id, holder, md5(maker)::uuid,
        CASE WHEN holder = maker THEN md5(maker)::uuid END, CASE WHEN holder = 'link' THEN repeat(md5(s.id), 2) END, 'play', false, now() + interval '1 day'
    FROM shapes s, (VALUES ('token', 'manager', ''), ('link', 'owner', 'guest'), ('preview', 'manager', 'preview'), ('member', 'member', 'guest'),
        ('stranger', 'stranger', 'guest'), ('former', 'demoted', 'preview')) kinds (holder, maker, prefix)
    WHERE holder <> maker OR may_watch(s.id, md5(maker)::uuid)";

/// What 0.4 decides: its statement for `recordings:access`, and its edge's check of a caller without a token.
const BEFORE: &str = "
    SELECT r.id, r.stream_id, t.id AS token, coalesce(t.name, 'nobody') AS holder,
        CASE WHEN (token_audience(t.id) = 'owner' OR NOT recording_is_withheld(r)) AND (t.id IS NOT NULL OR NOT r.private AND s.visibility <> 'private')
             THEN jsonb_build_object('trim', CASE WHEN token_audience(t.id) <> 'owner' THEN recording_trim(r) -> 'from_ms' END) END AS gets,
        r.private OR s.visibility = 'private' AS is_private, s.audience IS NOT NULL AS has_audience, r.draft AND s.title = 'camera' AS is_camera_draft
    FROM recordings r JOIN streams s ON s.id = r.stream_id,
        LATERAL (SELECT id, name FROM tokens WHERE stream_id = s.id UNION ALL SELECT NULL, NULL) t";

async fn apply(database: &Database, is_new: bool) {
    let folder = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/migrations")).unwrap();
    let mut files = Vec::from_iter(folder.map(|entry| entry.unwrap().path()));
    files.sort();
    for file in files.iter().filter(|file| (file.file_name().unwrap().to_str().unwrap() >= FIRST_NEW) == is_new) {
        database.run(&std::fs::read_to_string(file).unwrap()).await;
    }
}

async fn gets(pg: &Pg, row: &tokio_postgres::Row) -> Option<Value> {
    let request = RecordingAccessRequest {
        stream: StreamId::parse(row.get("stream_id")).unwrap(),
        recording: RecordingId::from_uuid(row.get("id")),
        token: row.get::<_, Option<uuid::Uuid>>("token").map(TokenId::from_uuid),
    };
    let access = playback::access(pg, &request).await.unwrap();
    assert_eq!(access.interval, None);
    (access.exists && !access.private && !access.token_revoked)
        .then(|| json!({ "trim": access.trim.map(|trim| trim.from_ms) }))
}

#[actix_web::test]
async fn the_migration_opens_nothing_and_closes_only_the_known_leaks() {
    let database = Database::empty().await;
    database.run("CREATE TABLE refinery_schema_history (version int4, applied_on text)").await;
    apply(&database, false).await;
    database.run(STATES).await;
    let client = database.client().await;
    let before = client.query_typed(BEFORE, &[]).await.unwrap();
    apply(&database, true).await;
    let pg = Pg::new(&database.url.clone().into(), 1).unwrap();

    let mut closed = std::collections::BTreeMap::<&str, usize>::new();
    for row in &before {
        let had: Option<Value> = row.get("gets");
        let is_private = row.get("is_private");
        let leak = match row.get("holder") {
            "former" => Some("a former administrator"),
            "stranger" if is_private => Some("a stranger's own token"),
            "member" if is_private && !row.get::<_, bool>("has_audience") => Some("a stranger's own token"),
            "member" if is_private && row.get("is_camera_draft") => Some("a camera's history"),
            _ => None,
        };
        let expected = had.clone().filter(|_| leak.is_none());
        assert_eq!(
            gets(&pg, row).await,
            expected,
            "{} of {}",
            row.get::<_, &str>("holder"),
            row.get::<_, uuid::Uuid>("id")
        );
        if let Some(leak) = leak.filter(|_| had.is_some()) {
            *closed.entry(leak).or_default() += 1;
        }
    }
    assert!(before.len() > 1_500 && closed.len() == 3, "{} cases, {closed:?}", before.len());

    // The replays of private streams stay closed when the streams become public.
    let sql = "SELECT r.id, stream_id, NULL::uuid AS token, trim_from_ms IS NOT NULL AS is_replay
               FROM recordings r JOIN streams s ON s.id = stream_id
               WHERE visibility = 'private' AND (NOT private OR published_for = 'audience') AND NOT draft";
    let published = client.query_typed(sql, &[]).await.unwrap();
    database.run("UPDATE streams SET visibility = 'public'").await;
    assert!(!published.is_empty());
    for row in &published {
        assert_eq!(gets(&pg, row).await.is_none(), row.get::<_, bool>("is_replay"));
    }
    database.drop_it().await;
}

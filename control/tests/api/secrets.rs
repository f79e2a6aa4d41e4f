//! Generation, publication and rotation of the cluster's secrets.
use crate::helpers::{JWT_SECRET, Test, settings, until};
use control::{
    app::App,
    cli::set_up,
    secrets::{
        publish,
        rotate::{RotateError, rotate},
    },
    store::pg::secrets::Kind,
};
use kit::testing::TestRedis;
use proto::{keys, secret::PublishedSecrets};
use serde_json::json;

async fn published(test: &Test) -> PublishedSecrets {
    until("secrets are published", async || test.control.parts.ports.kv.json(keys::SECRETS).await.ok()?).await
}

#[actix_web::test]
async fn concurrent_migrations_create_one_set_of_secrets() {
    kit::tls::install_provider();
    let database = crate::helpers::Database::empty().await;
    let redis = TestRedis::start();
    let config = settings(&database.url, &redis.url(), &[]);
    let runs = futures_util::future::join_all((0..4).map(|_| set_up(&config))).await;
    assert!(runs.iter().all(Result::is_ok), "{runs:?}");
    let client = database.client().await;
    let rows = client.query("SELECT kind FROM cluster_secrets ORDER BY kind", &[]).await.unwrap();
    let kinds: Vec<String> = rows.iter().map(|row| row.get(0)).collect();
    assert_eq!(kinds, ["cluster", "stream_key", "token_key"]);
    drop(client);
    database.drop_it().await;
}

#[actix_web::test]
async fn startup_fails_with_a_different_jwt_secret() {
    let test = Test::start().await;
    let other = [("JWT_SECRET", "a secret that sealed nothing here, at all")];
    let error = App::build(settings(&test.database.url, &test.redis.url(), &other)).await.unwrap_err();
    assert!(format!("{error:#}").contains("JWT_SECRET"), "{error:#}");
    test.stop().await;
}

#[actix_web::test]
async fn rotation_overlaps_and_invalidates_nothing() {
    let test = Test::start().await;
    let ports = &test.control.parts.ports;
    let ann = test.control.user("ann").await;
    let id = test.control.stream(&ann, "private").await.stream.id;
    let tokens = format!("/v1/streams/{id}/tokens");
    let before = published(&test).await;
    let token = test.control.post(&tokens, Some(&ann), json!({ "action": "play" })).await.is(201).body;
    let token = token["token"].as_str().unwrap().to_owned();

    let sealer = control::secrets::seal::Sealer::new(JWT_SECRET, None);
    for kind in [Kind::Cluster, Kind::TokenKey] {
        rotate(&ports.pg, &sealer, kind, false).await.unwrap();
    }
    let again = rotate(&ports.pg, &sealer, Kind::Cluster, true).await;
    assert!(matches!(again, Err(RotateError::Pending)), "{again:?}");

    // Published, but not active yet.
    ports.secrets.load().await.unwrap();
    publish(&ports.kv, &ports.secrets.get().unwrap()).await.unwrap();
    let sent = published(&test).await;
    assert_eq!(sent.current, before.current);
    assert!(sent.previous.is_some() && sent.token_keys.len() == 2);

    // Half a minute later.
    test.database.run("UPDATE cluster_secrets SET active_from = active_from - interval '31 s'").await;
    ports.secrets.load().await.unwrap();
    publish(&ports.kv, &ports.secrets.get().unwrap()).await.unwrap();
    let after = published(&test).await;
    assert_eq!(
        (after.current.as_str(), after.previous.as_deref()),
        (sent.previous.as_deref().unwrap(), Some(before.current.as_str()))
    );
    assert_eq!(after.stream_key, before.stream_key, "stream keys outlive every rotation");
    let media = kit::token::MediaKeys::new(&after.token_keys);
    assert!(media.verify(&token, kit::clock::unix()).is_ok(), "a token signed before the rotation");
    let new = test.control.post(&tokens, Some(&ann), json!({ "action": "play" })).await.is(201).body;
    let new = new["token"].as_str().unwrap().to_owned();
    assert!(kit::token::MediaKeys::new(&before.token_keys).verify(&new, kit::clock::unix()).is_err());
    assert!(media.verify(&new, kit::clock::unix()).is_ok());

    let again = rotate(&ports.pg, &sealer, Kind::Cluster, false).await;
    assert!(matches!(again, Err(RotateError::Overlap { .. })), "{again:?}");
    rotate(&ports.pg, &sealer, Kind::Cluster, true).await.unwrap();
    rotate(&ports.pg, &sealer, Kind::TokenKey, false).await.unwrap();
    test.stop().await;
}

#[actix_web::test]
async fn edge_secret_overrides() {
    let test =
        Test::start_with(&[("EDGE_SECRET", "an operator's secret"), ("EDGE_SECRET_PREVIOUS", "the one before that")])
            .await;
    let sent = published(&test).await;
    let made = |text| proto::secret::ClusterSecret::from_edge_secret(text).encode();
    assert_eq!((sent.current, sent.previous), (made("an operator's secret"), Some(made("the one before that"))));
    test.stop().await;
}

#[actix_web::test]
async fn rotate_and_migrate_refuse_a_wrong_jwt_secret() {
    let test = Test::start().await;
    let wrong = settings(&test.database.url, &test.redis.url(), &[("JWT_SECRET", &"x".repeat(32))]);
    let sealer = control::secrets::seal::Sealer::of(&wrong.jwt);
    let error = rotate(&test.control.parts.ports.pg, &sealer, Kind::Cluster, true).await.unwrap_err();
    assert!(error.to_string().contains("JWT_SECRET"), "{error}");
    assert!(set_up(&wrong).await.unwrap_err().to_string().contains("JWT_SECRET"));
    test.control.parts.ports.secrets.load().await.unwrap();
    test.stop().await;
}

#[actix_web::test]
async fn resealing_finishes_despite_a_blocked_cleanup_and_a_damaged_value() {
    use control::{
        domain::totp,
        secrets::{reseal, seal::Sealer},
    };
    let test = Test::start().await;
    let control = &test.control;
    let root = test.control.admin("root").await;
    let outputs = format!("/v1/streams/{}/outputs", control.stream(&root, "public").await.stream.id);
    for name in ["good", "damaged"] {
        let body = json!({ "name": name, "url": "rtmp://example.com/live", "stream_key": "k" });
        control.post(&outputs, Some(&root), body).await.is(201);
    }
    test.database.run("UPDATE outputs SET stream_key = 'x' WHERE name = 'damaged'").await;
    control.post("/v1/webhooks", Some(&root), json!({ "url": control.url })).await.is(201);
    control.put(&outputs.replace("outputs", "srt-passphrase"), Some(&root), json!({})).await.is(200);
    let secret = [1; totp::SECRET_BYTES];
    let code = totp::code_of(&secret, kit::clock::unix() / 30);
    let body = json!({ "current_password": crate::helpers::PASSWORD, "secret": totp::shown(&secret), "code": code });
    control.put("/v1/auth/totp", Some(&root), body).await.is(200);

    let next = "x".repeat(32);
    let count = async |previous| {
        let counts = reseal::scan(&control.parts.ports.pg, &Sealer::new(&next, previous), reseal::Mode::Count).await;
        counts.map(|counts| (counts.stale, counts.unreadable)).unwrap()
    };
    assert_eq!(count(Some(JWT_SECRET)).await, (7, 1), "three cluster secrets and four values");
    let blocker = test.database.client().await;
    blocker.batch_execute("BEGIN; LOCK TABLE samples IN EXCLUSIVE MODE").await.unwrap();
    let rotated = test.another(&[("JWT_SECRET", &next), ("JWT_SECRET_PREVIOUS", JWT_SECRET)]).await;
    let seals = async || rotated.get("/v1/diagnostics", Some(&root)).await.is(200).body["seals"].clone();
    until("no stale seal is left", async || (seals().await == json!({ "stale": 0, "unreadable": 1 })).then_some(()))
        .await;
    assert_eq!(count(None).await, (0, 1));
    drop(blocker);
    test.stop().await;
}

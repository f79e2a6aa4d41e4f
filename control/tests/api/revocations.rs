//! Revocations outlast the restore of an earlier backup, by the commands of docs/backups.md.

use crate::{
    helpers::{Control, Database, JWT_SECRET, PASSWORD, Session, Test, send, until},
    media::Scene,
};
use kit::kv::Cmd;
use proto::keys;
use reqwest::Method;
use serde_json::{Value, json};
use std::process::Command;
use time::{Duration, OffsetDateTime, format_description::well_known::Rfc3339};

const NEW_PASSWORD: &str = "another horse, another battery";

/// A dump of the present state, restored into an empty database.
async fn back_up(test: &Test) -> Database {
    let copy = Database::empty().await;
    let script = r#"pg_dump --format=custom "$0" | pg_restore --no-owner --exit-on-error --dbname "$1""#;
    assert!(Command::new("sh").args(["-c", script, &test.database.url, &copy.url]).status().unwrap().success());
    copy
}

/// Runs a shell script in which `$0` is control-api, and returns its output.
fn run(redis: &str, database: &Database, script: &str) -> String {
    let mut command = Command::new("sh");
    command.args(["-ec", script, env!("CARGO_BIN_EXE_control-api")]);
    command.envs([("DATABASE_URL", &*database.url), ("REDIS_URL", redis), ("JWT_SECRET", JWT_SECRET)]);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn restore(test: &Test, replaced: &Database, backup: &Database) -> String {
    let save = format!(r#"DATABASE_URL='{}' "$0" revocations save"#, replaced.url);
    run(&test.redis.url(), backup, &format!(r#"{save} | "$0" revocations keep /dev/stdin; "$0" redis clear"#))
}

/// One credential of each kind.
struct Credentials {
    link: Value,
    clip: Value,
    stream_key: Value,
    api_key: Value,
    invitation: Value,
    signed_in: Session,
    viewer: Session,
    manager: Session,
    admin: Session,
    leaver: Session,
    deleted: Session,
}

impl Credentials {
    async fn make(scene: &Scene, root: &Session, name: &str) -> Self {
        let control = scene.control();
        let owner = &scene.owner;
        let ago = |seconds| (OffsetDateTime::now_utc() - Duration::seconds(seconds)).format(&Rfc3339).unwrap();
        let api_key = json!({ "name": name, "scopes": ["streams:read"] });
        let invited = json!({ "email": format!("{name}-invited@example.org") });
        Self {
            link: scene.make(owner, "/tokens", json!({ "action": "play", "link": true })).await,
            clip: scene.make(owner, "/clips", json!({ "from": ago(330), "to": ago(320) })).await,
            stream_key: scene.make(owner, "/keys", json!({ "name": name })).await,
            api_key: control.post("/v1/auth/api-keys", Some(owner), api_key).await.is(201).body,
            invitation: control.post("/v1/users", Some(root), invited).await.is(201).body,
            signed_in: control.user(&format!("{name}-user")).await,
            viewer: control.user(&format!("{name}-viewer")).await,
            manager: scene.manager(&format!("{name}-manager")).await,
            admin: control.admin(&format!("{name}-admin")).await,
            leaver: control.user(&format!("{name}-leaver")).await,
            deleted: control.user(&format!("{name}-deleted")).await,
        }
    }

    async fn revoke(&self, scene: &Scene, root: &Session) {
        let control = scene.control();
        let owner = Some(&scene.owner);
        let id = |made: &Value| made["id"].as_str().unwrap().to_owned();
        for (list, made) in [("tokens", &self.link), ("clips", &self.clip), ("keys", &self.stream_key)] {
            control.delete(&scene.path(&format!("/{list}/{}", id(made))), owner).await.is(204);
        }
        control.delete(&format!("/v1/auth/api-keys/{}", id(&self.api_key)), owner).await.is(204);
        let accepted = json!({ "code": self.invitation["reset"]["code"], "password": PASSWORD });
        control.post("/v1/auth/password:reset", None, accepted).await.is(204);
        let elsewhere = control.login(&self.signed_in.email).await;
        let change = json!({ "current_password": PASSWORD, "password": NEW_PASSWORD });
        assert!(control.post("/v1/auth/password", Some(&elsewhere), change).await.status.is_success());
        let viewer = json!({ "viewer_id": format!("user:{}", self.viewer.token.user.id) });
        control.post(&scene.path("/tokens:revoke"), owner, viewer).await.is(200);
        scene.dismiss(&self.manager).await;
        for (who, change) in [(&self.admin, json!({ "role": "user" })), (&self.leaver, json!({ "disabled": true }))] {
            control.patch(&format!("/v1/users/{}", who.token.user.id), Some(root), change).await.is(200);
        }
        let delete = control.request(Method::DELETE, "/v1/auth/me").bearer_auth(&self.deleted.token.access_token);
        send(delete.json(&json!({ "current_password": PASSWORD }))).await.is(204);
    }

    /// The names of those that work.
    async fn working(&self, scene: &Scene, control: &Control, database: &Database) -> Vec<&'static str> {
        let post = async |path: &str, who, body| control.post(path, who, body).await.status.is_success();
        let code = |made: &Value| json!({ "code": made["code"] });
        let login = |who: &Session| json!({ "email": who.email, "password": PASSWORD });
        let by_key = control.request(Method::GET, &scene.path("")).bearer_auth(self.api_key["key"].as_str().unwrap());
        let key =
            format!("stream_keys WHERE name = '{}' AND expires_at IS NULL", self.stream_key["name"].as_str().unwrap());
        let refresh = json!({ "refresh_token": self.signed_in.token.refresh_token });
        let all = [
            ("link", post(&scene.path("/tokens:open"), None, code(&self.link)).await),
            ("clip", post(&scene.path("/clips:open"), None, code(&self.clip)).await),
            ("stream key", database.count(&key).await == 1),
            ("API key", send(by_key).await.status.is_success()),
            ("invitation", post("/v1/auth/password:check", None, code(&self.invitation["reset"])).await),
            ("sign-in", post("/v1/auth/refresh", None, refresh).await),
            ("password", post("/v1/auth/login", None, login(&self.signed_in)).await),
            ("viewer", post(&scene.path("/tokens:join"), Some(&self.viewer), json!({})).await),
            ("manager", post(&scene.path("/tokens"), Some(&self.manager), json!({ "action": "play" })).await),
            ("admin", post(&scene.path("/tokens"), Some(&self.admin), json!({ "action": "play" })).await),
            ("leaver", post("/v1/auth/login", None, login(&self.leaver)).await),
            ("deleted", post("/v1/auth/login", None, login(&self.deleted)).await),
        ];
        all.into_iter().filter_map(|(name, works)| works.then_some(name)).collect()
    }
}

const KINDS: usize = 12;

async fn prepare() -> (Scene, Session) {
    let scene = Scene::start("private").await;
    scene.configure(json!({ "audience": { "signed_in": true } })).await.is(200);
    scene.finished(0).await;
    let root = scene.control().admin("root").await;
    (scene, root)
}

#[actix_web::test]
async fn a_restore_keeps_later_revocations_and_nothing_else_ends() {
    let (scene, root) = prepare().await;
    let kept = Credentials::make(&scene, &root, "kept").await;
    let revoked = Credentials::make(&scene, &root, "revoked").await;
    let backup = back_up(&scene.test).await;
    revoked.revoke(&scene, &root).await;
    scene.control().post(&scene.path(":rotate-key"), Some(&scene.owner), json!({})).await.is(200);

    let printed = restore(&scene.test, &scene.test.database, &backup);
    assert!(printed.contains("API keys: 1") && !printed.contains("revoke-all"), "{printed}");
    let restored = Control::start(&backup.url, &scene.test.redis.url(), &[]).await;
    assert_eq!(revoked.working(&scene, &restored, &backup).await, [""; 0]);
    assert_eq!(kept.working(&scene, &restored, &backup).await.len(), KINDS);
    let main_keys = "stream_keys WHERE name IS NULL AND expires_at";
    assert_eq!(
        [backup.count(&format!("{main_keys} IS NULL")).await, backup.count(&format!("{main_keys} <= now()")).await],
        [1, 1]
    );
    restored.stop().await;
    backup.drop_it().await;
    scene.stop().await;
}

#[actix_web::test]
async fn an_older_database_revokes_nothing_that_it_never_had() {
    let (scene, root) = prepare().await;
    let older = back_up(&scene.test).await;
    let credentials = Credentials::make(&scene, &root, "new").await;
    let printed = restore(&scene.test, &older, &scene.test.database);
    assert!(printed.contains("keystone tokens revoke-all"), "{printed}");
    assert_eq!(credentials.working(&scene, scene.control(), &scene.test.database).await.len(), KINDS);
    older.drop_it().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_restore_ends_what_an_account_made_before_it_was_disabled() {
    let (scene, root) = prepare().await;
    let manager = scene.manager("max").await;
    scene
        .make(&manager, "/outputs", json!({ "name": "Max", "url": "rtmp://example.com/live", "stream_key": "k" }))
        .await;
    let backup = back_up(&scene.test).await;
    let path = format!("/v1/users/{}", manager.token.user.id);
    scene.control().patch(&path, Some(&root), json!({ "disabled": true })).await.is(200);
    // Without a common history, the replaced database shows only that the account was disabled.
    scene.test.database.run("DELETE FROM audit_log").await;
    assert_eq!(backup.count("outputs WHERE enabled").await, 1);
    restore(&scene.test, &scene.test.database, &backup);
    assert_eq!(backup.count("outputs WHERE enabled").await, 0);
    backup.drop_it().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_restore_leaves_an_administrator_who_is_not_a_former_one() {
    let test = Test::start().await;
    let former = test.control.admin("former").await;
    let backup = back_up(&test).await;
    let successor = test.control.admin("successor").await;
    let path = format!("/v1/users/{}", former.token.user.id);
    test.control.patch(&path, Some(&successor), json!({ "disabled": true })).await.is(200);
    assert!(restore(&test, &test.database, &backup).contains("No administrator was left"));
    let enabled = "users WHERE role = 'admin' AND disabled_at IS NULL";
    assert_eq!(
        [backup.count(enabled).await, backup.count(&format!("{enabled} AND email LIKE 'admin@%'")).await],
        [1, 1]
    );
    backup.drop_it().await;
    test.stop().await;
}

#[actix_web::test]
async fn redis_keeps_a_tokens_revocation_when_the_database_is_lost() {
    let test = Test::start().await;
    let owner = test.control.user("ann").await;
    let tokens = format!("/v1/streams/{}/tokens", test.control.stream(&owner, "private").await.stream.id);
    let link = test.control.post(&tokens, Some(&owner), json!({ "action": "play", "link": true })).await.is(201).body;
    let backup = back_up(&test).await;
    test.control.delete(&format!("{tokens}/{}", link["id"].as_str().unwrap()), Some(&owner)).await.is(204);
    let kv = test.control.parts.ports.kv.clone();
    let redis = test.redis.url();
    test.control.stop().await;
    test.database.drop_it().await;

    let stale: Vec<_> = (0..1_000).map(|number| keys::lease(&number.to_string())).collect();
    for part in stale.chunks(100) {
        kv.run(part.iter().map(|key| Cmd::set(key, "stale", None)).collect()).await.unwrap();
    }
    run(&redis, &backup, r#""$0" redis clear"#);
    assert_eq!(kv.one(stale.iter().fold(Cmd::new("EXISTS"), Cmd::arg)).await.unwrap().int(), Ok(0));

    // Without `revocations keep`, as after a provider's point-in-time recovery.
    let restored = Control::start(&backup.url, &redis, &[]).await;
    let is_revoked = async || {
        (backup.count("tokens WHERE code_hash IS NOT NULL AND revoked_at IS NOT NULL").await == 1).then_some(())
    };
    until("the link is revoked", is_revoked).await;
    let opened = restored.post(&format!("{tokens}:open"), None, json!({ "code": link["code"] })).await;
    assert_eq!(opened.body["code"], "link-invalid");
    restored.stop().await;
    backup.drop_it().await;
}

#[actix_web::test]
async fn an_administrator_revokes_all_tokens_and_links() {
    let (scene, root) = prepare().await;
    let control = scene.control();
    let credentials = Credentials::make(&scene, &root, "all").await;
    let token = scene.make(&scene.owner, "/tokens", json!({ "action": "play" })).await;
    scene.live("pub").await;
    assert_eq!(scene.play("rtmp", "viewer", &format!("?token={}", token["token"].as_str().unwrap())).await, 0);
    scene.node.connect("viewer", scene.stream.as_str(), false, 0);

    control.post("/v1/tokens:revoke-all", Some(&scene.owner), json!({})).await.is_problem(403, "forbidden");
    control.post("/v1/tokens:revoke-all", Some(&root), json!({})).await.is(200);
    scene.node.has_kicked("viewer").await;
    assert!(!scene.accepts(&token).await);
    let working = credentials.working(&scene, control, &scene.test.database).await;
    assert!(
        working.len() == KINDS - 3 && !["link", "clip", "invitation"].iter().any(|name| working.contains(name)),
        "{working:?}"
    );
    scene.stop().await;
}

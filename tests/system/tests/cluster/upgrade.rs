//! The upgrade from version 0.5: the backup before the migration, and an edge in a cluster of another version.
use crate::support::{Scratch, program, repository};
use kit::{
    env::Env,
    kv::{Cmd, Redis, RedisConfig},
    testing::TestRedis,
};
use std::{path::Path, process::Stdio, time::Duration};
use supervisor::{
    cluster::{BACKUPS, Cluster},
    config::Media,
    plan::{ClusterError, Options, Scope},
    ports::Shape,
    restored,
    services::DATABASE,
};
use tokio::process::Command;
use trials::trial::Place;

/// A stopped cluster with the data of a backup, as if its own version had left it.
async fn unpack(backup: &Path, dir: &Scratch) -> Place {
    let place = Place::new(dir, &[]).unwrap();
    let mut restore = Command::new(program("keystone"));
    let output = restore.arg("restore").arg(backup).arg("--data").arg(&place.data).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    std::fs::remove_file(place.data.join(restored::FILE)).unwrap();
    place
}

async fn start(place: &Place, scope: Scope) -> Result<Cluster, ClusterError> {
    let shape = Shape { controls: 1, edges: 1, nodes: 1 };
    place.start(Options { shape, scope, media: Some(Media::Builtin), durable: false, ..place.options() }).await
}

async fn version(cluster: &Cluster) -> String {
    let client = kit::pg::direct(&cluster.plan().postgres.url(DATABASE).into()).await.unwrap();
    kit::pg::cluster_version(&client).await.unwrap().unwrap().to_string()
}

/// Runs the command of the package's unit, and returns its output.
async fn back_up_external(cluster: &Cluster, folder: &Path) -> String {
    let mut backup = Command::new(program("keystone"));
    backup.args(["backup", "--before-upgrade"]).arg(folder).env("DATABASE_URL", cluster.plan().postgres.url(DATABASE));
    let output = backup.output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test]
async fn a_minor_version_migrates_only_after_a_backup() {
    kit::tls::install_provider();
    let dir = Scratch::new("upgrade");
    let place = unpack(&repository().join("tests/compat/releases/0.5.0/backup.zip"), &dir).await;
    let backups = place.data.join(BACKUPS);
    std::fs::write(&backups, "a file in the folder's place").unwrap();
    let error = start(&place, Scope::All).await.unwrap_err().to_string();
    assert!(error.contains("cannot write"), "{error}");

    let stores = start(&place, Scope::Deps).await.unwrap();
    assert_eq!(version(&stores).await, "0.5");
    let external = dir.path().join("external");
    let dump = external.join("before-upgrade-schema-66.dump");
    for _ in 0..2 {
        assert!(back_up_external(&stores, &external).await.contains(dump.to_str().unwrap()));
    }
    let listed = Command::new(stores.plan().postgres.bin.join("pg_restore")).arg("--list").arg(&dump).output().await;
    assert!(String::from_utf8(listed.unwrap().stdout).unwrap().contains("TABLE DATA public recordings"));
    stores.stop().await;

    std::fs::remove_file(&backups).unwrap();
    let upgraded = start(&place, Scope::All).await.unwrap();
    assert_eq!(version(&upgraded).await, proto::version::MinorVersion::own().to_string());
    assert_eq!(back_up_external(&upgraded, &external).await, "", "this version's database needs none");
    upgraded.stop().await;

    let back = Scratch::new("upgrade-undone");
    let place = unpack(&backups.join("before-upgrade-schema-66.zip"), &back).await;
    let stores = start(&place, Scope::Deps).await.unwrap();
    assert_eq!(version(&stores).await, "0.5");
    stores.stop().await;
}

#[tokio::test]
async fn an_edge_exits_in_a_cluster_of_another_minor_version() {
    kit::tls::install_provider();
    let redis = TestRedis::start();
    let mut env = Env::new([("REDIS_ADDR".to_owned(), redis.addr())]);
    let kv = Redis::connect(&RedisConfig::read(&mut env)).await.unwrap();
    let older = r#"{"current":"a","stream_key":"b","token_keys":[]}"#;
    for (secrets, advice) in [(older, "run `control-api migrate`"), (r#"{"version":"99.1"}"#, "install 99.1")] {
        kv.one(Cmd::set(proto::keys::SECRETS, secrets, None)).await.unwrap();
        let mut edge = Command::new(program("edge-gateway"));
        edge.env_clear().env("REDIS_ADDR", redis.addr());
        edge.envs(["EDGE_LISTEN", "EDGE_RTC_LISTEN"].map(|name| (name, "127.0.0.1:0")));
        edge.envs(["EDGE_RTMP_LISTEN", "EDGE_SRT_LISTEN"].map(|name| (name, "off")));
        let exited = edge.stdin(Stdio::null()).kill_on_drop(true).output();
        let output = tokio::time::timeout(Duration::from_secs(60), exited).await.unwrap().unwrap();
        let log = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(!output.status.success() && log.contains(advice), "{log}");
    }
}

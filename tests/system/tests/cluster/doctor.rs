//! `keystone doctor`: clean on a right cluster, and each planted fault found by its check.
use crate::support::{Scratch, eventually, program, repository};
use serde_json::Value;
use std::{collections::BTreeMap, path::Path, process::Stdio};
use supervisor::{cluster::Cluster, config::Media, plan::Options, postgres};
use tokio::process::Command;
use trials::trial::Place;

/// What the doctor says of the cluster in `data`, with some settings changed: its exit code, and its findings.
async fn ask(data: &Path, changed: &[(&str, &str)]) -> (bool, Vec<Value>) {
    let mut settings: BTreeMap<String, String> = std::fs::read_to_string(data.join("doctor.env"))
        .unwrap()
        .lines()
        .filter_map(|line| line.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    settings.extend(changed.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    let file = data.join("planted.env");
    std::fs::write(&file, settings.iter().map(|(name, value)| format!("{name}={value}\n")).collect::<String>())
        .unwrap();
    let output = Command::new(program("keystone"))
        .args(["doctor", "--json", "--data"])
        .arg(data)
        .arg("--env-file")
        .arg(&file)
        .stdin(Stdio::null())
        .output()
        .await
        .unwrap();
    let report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(&output.stderr)));
    assert_eq!(report["healthy"] == true, output.status.success(), "exit code and JSON agree: {report}");
    // The test controls neither this machine's disk nor its kernel.
    let is_controlled = |finding: &&Value| finding["check"] != "disk" && finding["check"] != "congestion";
    let findings: Vec<Value> = report["checks"].as_array().unwrap().iter().filter(is_controlled).cloned().collect();
    (findings.iter().all(|finding| finding["verdict"] != "FAIL"), findings)
}

fn failed<'a>(findings: &'a [Value], check: &str) -> Option<&'a Value> {
    findings.iter().find(|finding| finding["check"] == check && finding["verdict"] == "FAIL")
}

async fn finds(data: &Path, check: &str, words: &str, changed: &[(&str, &str)]) {
    let (healthy, findings) = ask(data, changed).await;
    let found = findings.iter().filter(|finding| finding["check"] == check && finding["verdict"] == "FAIL");
    let reasons: Vec<&str> = found.filter_map(|finding| finding["reason"].as_str()).collect();
    assert!(
        !healthy && reasons.iter().any(|reason| reason.contains(words)),
        "{check} does not say {words}: {findings:#?}"
    );
}

/// Ten faults in settings, stores, nodes and services, one after the other, each taken back.
pub(crate) async fn finds_ten_planted_faults() {
    let dir = Scratch::new("doctor");
    let web = dir.path().join("web");
    std::fs::create_dir_all(&web).unwrap();
    std::fs::write(web.join("index.html"), "page").unwrap();
    let place = Place::new(&dir, &[("EDGE_SOCKET_BUFFER", "212992")]).unwrap();
    let options = Options { media: Some(Media::Builtin), web_root: web, rate_limits: true, ..place.options() };
    let mut cluster = place.start(options).await.unwrap();
    let data = place.data;
    let rtmp = format!("rtmp://127.0.0.1:{}", cluster.plan().ports.node_rtmp(0));
    let right = [("SRT_BASE_URL", ""), ("RTMP_BASE_URL", rtmp.as_str())];
    let (healthy, findings) = eventually("both edges have reported their recording store and encoder", async || {
        let reported = |finding: &Value| finding["check"] == "recordings" && finding["verdict"] != "warn";
        let tested = |finding: &Value| finding["check"] == "encoder" && finding["verdict"] != "skipped";
        Some(ask(&data, &right).await).filter(|(_, all)| all.iter().any(reported) && all.iter().any(tested))
    })
    .await;
    let unsound: Vec<_> = findings.iter().filter(|f| f["verdict"] == "FAIL" || f["verdict"] == "warn").collect();
    // This cluster has a stock kernel's socket buffers, built-in nodes, open registration and no quotas.
    let mut warned: Vec<_> = unsound.iter().map(|f| f["check"].as_str().unwrap()).collect();
    warned.sort_unstable();
    assert!(healthy && warned == ["buffers", "quotas", "srs-version"], "{unsound:#?}");
    for check in ["hls", "ffmpeg", "encoder", "transcoding"] {
        assert!(findings.iter().any(|f| f["check"] == check && f["verdict"] == "ok"), "{check}: {findings:#?}");
    }

    let with = |name, value| [right[0], right[1], (name, value)];
    finds(&data, "secrets", "JWT_SECRET", &with("JWT_SECRET", "change-me-change-me-change-me-change-me")).await;
    finds(&data, "cors", "any website", &with("CONTROL_API_CORS_ORIGINS", "*")).await;
    let unreachable = "postgres://keystone:wrong-password-0000@127.0.0.1:1/keystone";
    finds(&data, "postgres", "connect", &with("DATABASE_URL", unreachable)).await;
    // TLS is asked of a port that has none.
    let https = format!("https://127.0.0.1:{}", cluster.plan().ports.caddy());
    finds(&data, "tls", &https, &with("EDGE_BASE_URL", &https)).await;
    finds(&data, "ports", "WebRTC candidate", &with("WEBRTC_PUBLIC_ADDR", "127.0.0.1:9")).await;
    finds(&data, "ports", "RTMP", &[("SRT_BASE_URL", ""), ("RTMP_BASE_URL", "rtmp://127.0.0.1:9")]).await;

    let conf = data.join("node-0/srs.conf");
    std::fs::write(&conf, repository_conf()).unwrap();
    finds(&data, "hooks", "control-api:8081, which is not an IP address", &right).await;
    std::fs::remove_file(&conf).unwrap();

    stores(&mut cluster, &data, &right).await;

    cluster.children().kill("edge-1").await.unwrap();
    finds(&data, "services", "refused", &right).await;
    cluster.children().kill("node-1").await.unwrap();
    eventually("the node is seen to be gone", async || {
        let (_, findings) = ask(&data, &right).await;
        failed(&findings, "nodes")
            .is_some_and(|found| found["reason"].as_str().unwrap().contains("node-1"))
            .then_some(())
    })
    .await;
    cluster.children().start_again("edge-1").await.unwrap();
    cluster.children().start_again("node-1").await.unwrap();
    eventually("it is clean again", async || ask(&data, &right).await.0.then_some(())).await;
    drop(cluster.stop().await);
}

/// Persistence and eviction of Redis, and a migration that did not run.
async fn stores(cluster: &mut Cluster, data: &Path, right: &[(&str, &str)]) {
    let port = cluster.plan().redis.port.to_string();
    let password = cluster.plan().redis.password.clone();
    let redis = async |args: &[&str]| {
        let cli = Command::new("redis-cli").args(["-p", &port]).args(args).env("REDISCLI_AUTH", &password).output();
        assert_eq!(String::from_utf8_lossy(&cli.await.unwrap().stdout).trim(), "OK", "{args:?}");
    };
    redis(&["config", "set", "appendonly", "no"]).await;
    let (_, findings) = ask(data, right).await;
    let found = findings.iter().find(|finding| finding["check"] == "redis-persist").unwrap();
    assert!(found["verdict"] == "warn" && found["reason"].as_str().unwrap().contains("no persistence"), "{found}");
    redis(&["config", "set", "appendonly", "yes"]).await;
    redis(&["config", "set", "maxmemory", "100mb", "maxmemory-policy", "allkeys-lru"]).await;
    finds(data, "redis-evict", "allkeys-lru", right).await;
    redis(&["config", "set", "maxmemory-policy", "noeviction"]).await;

    let database = postgres::connect(&cluster.plan().postgres.url("keystone")).await.unwrap();
    let hide = "create table kept as select * from refinery_schema_history where version > 1; \
                delete from refinery_schema_history where version > 1";
    database.batch_execute(hide).await.unwrap();
    finds(data, "migrations", "version 1,", right).await;
    database.batch_execute("insert into refinery_schema_history select * from kept; drop table kept").await.unwrap();
}

fn repository_conf() -> String {
    let text = std::fs::read_to_string(repository().join("deploy/srs.conf.container")).unwrap();
    text.replace("http://127.0.0.1:9/unset", "http://control-api:8081/v1/hooks/srs/node-0/x")
}

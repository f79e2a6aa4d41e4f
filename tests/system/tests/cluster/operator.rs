//! The operator's commands against a cluster that runs: what they print is what is there.
use crate::{
    path::{viewers, watch},
    support::{Scratch, Up, eventually, program},
};
use proto::ids::StreamId;
use reqwest::Method;
use serde_json::{Value, json};
use std::process::Stdio;
use tokio::{io::AsyncWriteExt as _, process::Command};
use trials::media::{MediaError, SessionHandle};

/// Runs `keystone` with these words against the cluster; its exit code and what it printed.
pub(crate) async fn keystone(up: &Up, args: &[&str]) -> (i32, String, String) {
    let data = up.cluster.plan().data.root();
    let mut command = Command::new(program("keystone"));
    command.args(args).arg("--data").arg(data).env_remove("KEYSTONE_API").env_remove("KEYSTONE_TOKEN");
    let output = command.output().await.unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

/// Signs in with `keystone login`, uses that, and signs out.
async fn signs_in(up: &Up, stream: &str) {
    let home = Scratch::new("login");
    let admin = up.cluster.admin();
    let run = async |args: &[&str], input: &str| {
        let mut command = Command::new(program("keystone"));
        command.args(args).current_dir("/").env("XDG_CONFIG_HOME", home.path()).env("XDG_DATA_HOME", home.path());
        command.env_remove("KEYSTONE_API").env_remove("KEYSTONE_TOKEN").stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).await.unwrap();
        let output = child.wait_with_output().await.unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8(output.stdout).unwrap(),
            String::from_utf8(output.stderr).unwrap(),
        )
    };
    let page = format!("{}/signin", up.cluster.origin());
    let login = ["login", page.as_str(), "--email", admin.email.as_str(), "--profile", "here"];
    let (code, _, stderr) = run(&login, "wrong password\n").await;
    assert!(code == 1 && stderr.contains("bad-login"), "{stderr}");
    let (code, out, stderr) = run(&login, &format!("{}\n", admin.password)).await;
    assert!(code == 0 && out.starts_with("Signed in to "), "{stderr}");
    assert_eq!(run(&["nodes", "list", "--profile", "here"], "").await.0, 0);
    let report: Value = serde_json::from_str(&run(&["doctor", "--json", "--profile", "here"], "").await.1).unwrap();
    let verdict =
        |check| &report["checks"].as_array().unwrap().iter().find(|row| row["check"] == check).unwrap()["verdict"];
    assert_eq!(["nodes", "seals", "quotas", "candidate"].map(verdict), ["ok", "ok", "warn", "skipped"], "{report}");
    assert_ne!(verdict("paths"), "skipped", "{report}");
    let (code, health, stderr) = run(&["health", stream, "--profile", "here"], "").await;
    assert!(code == 0 && health.starts_with(stream) && !health.contains("offline"), "{health}{stderr}");
    for (ladder, expected) in [("144p,240p", "240p, 144p"), ("default", "none (default)")] {
        let (_, shown, stderr) = run(&["ladder", stream, "--set", ladder, "--profile", "here"], "").await;
        assert_eq!(shown.trim(), format!("{stream}: {expected}"), "{stderr}");
    }
    assert_eq!(run(&["logout", "--profile", "here"], "").await.0, 0);
    let (code, _, stderr) = run(&["nodes", "list", "--profile", "here"], "").await;
    assert!(code == 1 && stderr.contains("keystone login"), "{stderr}");
}

/// With one publisher, no viewer, and this viewer that is then kicked.
pub(crate) async fn commands(up: &Up, stream: &StreamId, viewer: SessionHandle) {
    signs_in(up, stream.as_str()).await;
    let id = stream.as_str();
    let seen = eventually("the status is OK", async || {
        let (code, out, _) = keystone(up, &["status", "--json"]).await;
        let seen: Value = serde_json::from_str(&out).unwrap();
        let streams = seen["streams"].as_array()?;
        (code == 0 && streams.iter().any(|known| known["id"] == id && known["viewers"] == 1)).then_some(seen)
    })
    .await;
    for part in ["nodes", "edges", "controls"] {
        assert_eq!(seen[part].as_array().unwrap().len(), 2, "{part}: {seen}");
    }
    let (code, table, _) = keystone(up, &["status"]).await;
    assert_eq!(code, 0, "{table}");
    for line in ["nodes: 2", "edges: 2", "controls: 2", "streams: 1", "sessions: 2"] {
        assert!(table.lines().any(|shown| shown == line), "{line}: {table}");
    }
    assert!(table.contains(id) && table.contains("publish") && table.contains("play"), "{table}");

    let home = seen["streams"].as_array().unwrap().iter().find(|known| known["id"] == id).unwrap()["node"].clone();
    let home = home.as_str().unwrap();
    let (code, why, _) = keystone(up, &["route", id]).await;
    assert!(code == 0 && why.starts_with(&format!("{id} is live on {home} (webrtc, epoch 1,")), "{why}");
    let (code, _, stderr) = keystone(up, &["route", "neverwas"]).await;
    assert!(code == 1 && stderr.contains("stream-not-found"), "{stderr}");

    let other = up.cluster.plan().nodes.iter().map(supervisor::node::Node::id).find(|node| node != home).unwrap();
    assert_eq!(keystone(up, &["nodes", "cordon", &other]).await.0, 0);
    let (code, _, stderr) = keystone(up, &["nodes", "drain", home, "--deadline", "60s", "--no-wait"]).await;
    assert!(code == 1 && stderr.contains("last-node"), "{stderr}");
    assert_eq!(keystone(up, &["nodes", "undrain", &other]).await.0, 0);

    let invited = format!("invited-{id}@example.com");
    let (code, out, _) = keystone(up, &["users", "add", &invited, "--name", "Invited", "--role", "admin"]).await;
    assert!(code == 0 && out.starts_with("pr_"), "{out}");
    let (code, _, stderr) = keystone(up, &["users", "add", &invited]).await;
    assert!(code == 1 && stderr.contains("email-taken"), "{stderr}");
    let accounts: Value = serde_json::from_str(&keystone(up, &["users", "list", "--json"]).await.1).unwrap();
    let user = accounts.as_array().unwrap().iter().find(|user| user["role"] == "user").unwrap();
    let email = user["email"].as_str().unwrap();
    let (code, out, stderr) = keystone(up, &["users", "reset-password", email]).await;
    assert!(code == 0 && out.starts_with("pr_") && stderr.contains(email), "{stderr}");
    let (code, _, stderr) = keystone(up, &["users", "disable", "nobody@example.com"]).await;
    assert!(code == 1 && stderr.contains("user-not-found"), "{stderr}");
    for (words, shown) in
        [(vec!["users", "set-role", email, "admin"], "admin"), (vec!["users", "set-role", email, "user"], "user")]
    {
        assert_eq!(keystone(up, &words).await.0, 0);
        let (_, table, _) = keystone(up, &["users", "list"]).await;
        let line = table.lines().find(|line| line.starts_with(email)).unwrap();
        assert!(line.split_whitespace().any(|cell| cell == shown), "{line}");
    }

    let sessions = seen["sessions"].as_array().unwrap();
    let plays = sessions.iter().find(|session| session["role"] == "play").unwrap()["id"].as_str().unwrap();
    let (code, _, stderr) = keystone(up, &["kick", plays]).await;
    assert_eq!(code, 0, "{stderr}");
    eventually("the kicked viewer is gone", async || (viewers(up, stream).await == Some(0)).then_some(())).await;
    viewer.abandon();
}

/// A token from the command line plays a live stream until it is revoked.
pub(crate) async fn tokens(up: &Up, stream: &StreamId) {
    let body = json!({ "name": "cli", "scopes": ["tokens:read", "tokens:write"] });
    let key = up.user.value(Method::POST, "/v1/auth/api-keys", Some(&body)).await.unwrap();
    let run = async |verb: &str, args: &[&str]| {
        let mut command = Command::new(program("keystone"));
        command.args(["tokens", verb, stream.as_str()]).args(args);
        command.env("KEYSTONE_API", format!("{}/api", up.cluster.origin()));
        let output = command.env("KEYSTONE_TOKEN", key["key"].as_str().unwrap()).output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let token = run("create", &["--ttl", "2h", "--viewer-id", "customer-7"]).await;
    watch(up, &up.whep(stream), token.trim()).await.unwrap().stop().await.unwrap();

    let listed = run("list", &[]).await;
    let row = listed.lines().find(|row| row.contains("customer-7")).unwrap();
    run("revoke", &[row.split(' ').next().unwrap()]).await;
    let refused = watch(up, &up.whep(stream), token.trim()).await;
    assert!(matches!(refused, Err(MediaError::Refused { status: 401, .. })), "{refused:?}");

    let created: Value = serde_json::from_str(&run("create", &["--publish", "--single-use", "--json"]).await).unwrap();
    assert_eq!((&created["action"], &created["single_use"]), (&json!("publish"), &json!(true)));
}

//! `keystone-dev demo` as somebody tries it out: frames arrive, also after its parts were killed.
use crate::{
    command::descendants,
    support::{Scratch, has_srs},
};
use serde_json::Value;
use std::{process::Stdio, time::Duration};
use tokio::{
    io::{AsyncBufReadExt, BufReader, Lines},
    process::{ChildStdout, Command},
};

/// From a kill to pictures again: what was killed stays away for 10 s.
const AGAIN_WITHIN: Duration = Duration::from_secs(60);

/// The next line of `stream` that fits.
async fn until(lines: &mut Lines<BufReader<ChildStdout>>, what: &str, fits: impl Fn(&Value) -> bool) -> Value {
    let read = async {
        loop {
            let line = lines.next_line().await.unwrap().unwrap_or_else(|| panic!("{what}: the demo has ended"));
            let line = serde_json::from_str(&line).unwrap();
            if fits(&line) {
                return line;
            }
        }
    };
    tokio::time::timeout(AGAIN_WITHIN, read).await.unwrap_or_else(|_| panic!("{what}: not within {AGAIN_WITHIN:?}"))
}

pub(crate) async fn kill(pid: u32, signal: &str) {
    assert!(Command::new("kill").args([signal, &pid.to_string()]).status().await.unwrap().success());
}

/// With real SRS where there is one, as `make demo` does it.
#[tokio::test]
async fn the_demo_goes_on_when_its_media_node_is_killed_and_when_everything_else_is() {
    let dir = Scratch::new("demo-killed");
    let mut demo = Command::new(crate::support::program("keystone-dev"))
        .current_dir(dir.path())
        .args(["demo", "--json", "--data", "data", "--port-base", "free"])
        .args(["--media", if has_srs() { "srs" } else { "builtin" }])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let pid = demo.id().unwrap();
    let mut lines = BufReader::new(demo.stdout.take().unwrap()).lines();
    // The first line is of the WHIP stream.
    let first = until(&mut lines, "a line", |_| true).await;
    let frames = |line: &Value| line["frames_video"].as_u64().unwrap();
    let rises = |from: u64| {
        let stream = first["stream"].clone();
        move |line: &Value| line["stream"] == stream && line["node"].is_string() && frames(line) > from + 30
    };
    let before = until(&mut lines, "pictures", rises(0)).await;

    let node = before["node"].as_str().unwrap();
    let folder = dir.path().join("data").join(node);
    let works_there = |pid: &u32| std::fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|cwd| cwd == folder);
    let killed = descendants(pid).into_iter().find(works_there).expect("the node runs");
    kill(killed, "-9").await;
    let elsewhere = until(&mut lines, "another node", |line| {
        line["stream"] == first["stream"] && line["node"].is_string() && line["node"] != node
    });
    let elsewhere = elsewhere.await;
    let again = until(&mut lines, "pictures after the node was killed", rises(frames(&elsewhere))).await;

    // What it has started itself: stores, services, nodes, Caddy; and encoders, which are no part of the cluster.
    let children = std::fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap();
    for child in children.split_whitespace() {
        kill(child.parse().unwrap(), "-9").await;
    }
    until(&mut lines, "no stream", |line| line["stream"] == first["stream"] && line["live"] == false).await;
    until(&mut lines, "pictures after everything was killed", rises(frames(&again))).await;

    kill(pid, "-TERM").await;
    while lines.next_line().await.unwrap().is_some() {}
    let output = demo.wait_with_output().await.unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{stderr}");
    let about = |words: &str| stderr.lines().filter(|line| line.contains(&format!("{node} {words}"))).count();
    assert!(about("stopped unexpectedly (signal: 9") >= 1 && about("is running again") >= 1, "{stderr}");
}

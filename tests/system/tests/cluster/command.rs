//! The programs themselves: what they say when they cannot start, and that nothing outlives them.
use crate::support::{Scratch, eventually, program};
use std::{
    path::Path,
    process::{Output, Stdio},
    time::Duration,
};
use supervisor::ports::Ports;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
};

/// Starting the stores takes 2 to 5 s.
const UP_WITHIN: Duration = Duration::from_secs(60);

fn keystone(dir: &Path, ports: &str, data: &str) -> Command {
    let mut command = Command::new(program("keystone"));
    // Outside the repository, so that its `.env` is left alone.
    command.current_dir(dir).args(["up", "--deps-only", "--media", "builtin", "--port-base", ports, "--data", data]);
    command.stdin(Stdio::null()).kill_on_drop(true);
    command
}

async fn up(dir: &Path, ports: &str, data: &str) -> Child {
    let mut child = keystone(dir, ports, data).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let ready = async {
        while let Some(line) = lines.next_line().await.unwrap() {
            if line.starts_with("Ctrl-C") {
                return true;
            }
        }
        false
    };
    assert!(tokio::time::timeout(UP_WITHIN, ready).await.expect("up in time"), "it ended before it was up");
    child
}

async fn fails(command: &mut Command) -> String {
    let Output { status, stderr, .. } = tokio::time::timeout(UP_WITHIN, command.output()).await.unwrap().unwrap();
    assert!(!status.success());
    String::from_utf8(stderr).unwrap()
}

/// What `--port-base` has come to, from the settings that it has written.
fn shift(dir: &Path) -> u16 {
    let env = std::fs::read_to_string(dir.join(".env")).unwrap();
    let (_, port) = env.split_once("@127.0.0.1:").expect("the address of PostgreSQL");
    port.split_once('/').unwrap().0.parse::<u16>().unwrap() - Ports::new(0).unwrap().postgres()
}

/// Everything that the process has started, also what that has started.
pub(crate) fn descendants(pid: u32) -> Vec<u32> {
    let children = std::fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap_or_default();
    let mut all: Vec<u32> = children.split_whitespace().map(|pid| pid.parse().unwrap()).collect();
    for child in all.clone() {
        all.extend(descendants(child));
    }
    all
}

/// Not a zombie that only waits to be reaped.
fn runs(pid: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit(')').next().is_some_and(|rest| !rest.is_empty() && !rest.trim_start().starts_with(['Z', 'X']))
}

async fn all_gone(pids: Vec<u32>) {
    assert!(pids.len() >= 4, "PostgreSQL, Redis and two nodes: {pids:?}");
    eventually("every child is gone", async || pids.iter().all(|pid| !runs(*pid)).then_some(())).await;
}

#[tokio::test]
async fn nothing_outlives_keystone_and_a_killed_one_starts_again() {
    let dir = Scratch::new("command");
    let mut first = up(dir.path(), "free", "data").await;
    let second = fails(&mut keystone(dir.path(), "free", "data")).await;
    assert!(second.contains("is in use by process") && second.lines().count() == 1, "{second}");
    let busy = fails(&mut keystone(dir.path(), &shift(dir.path()).to_string(), "other")).await;
    assert!(
        busy.contains("(PostgreSQL) is taken") && busy.contains("--port-base") && busy.lines().count() == 1,
        "{busy}"
    );
    let children = descendants(first.id().unwrap());
    first.kill().await.unwrap();
    all_gone(children).await;

    let mut again = up(dir.path(), "free", "data").await;
    let pid = again.id().unwrap();
    let children = descendants(pid);
    let term = Command::new("kill").arg(pid.to_string()).status().await.unwrap();
    assert!(term.success());
    let status = tokio::time::timeout(UP_WITHIN, again.wait()).await.unwrap().unwrap();
    assert!(status.success(), "{status}");
    all_gone(children).await;
    let env = std::fs::read_to_string(dir.path().join(".env")).unwrap();
    assert!(
        env.contains("\nDATABASE_URL='postgres://keystone:") && env.contains("\nSRS_UPSTREAM='http://127.0.0.1:"),
        "{env}"
    );
}

#[tokio::test]
async fn a_store_that_dies_is_named_and_started_again() {
    let dir = Scratch::new("death");
    let mut command = keystone(dir.path(), "free", "data");
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let pid = child.id().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    while !lines.next_line().await.unwrap().expect("it comes up").starts_with("Ctrl-C") {}
    let name = |pid: &u32| std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    let redis = descendants(pid).into_iter().find(|pid| name(pid).starts_with("redis")).expect("Redis runs");
    assert!(Command::new("kill").args(["-9", &redis.to_string()]).status().await.unwrap().success());
    let mut stderr = BufReader::new(child.stderr.take().unwrap()).lines();
    let mut next = async || tokio::time::timeout(UP_WITHIN, stderr.next_line()).await.unwrap().unwrap().unwrap();
    let death = next().await;
    assert!(death.contains("redis stopped unexpectedly (signal: 9") && death.contains("redis.log"), "{death}");
    assert_eq!(next().await, "redis is running again.");
    let children = descendants(pid);
    assert!(Command::new("kill").arg(pid.to_string()).status().await.unwrap().success());
    assert!(tokio::time::timeout(UP_WITHIN, child.wait()).await.unwrap().unwrap().success());
    all_gone(children).await;
}

#[tokio::test]
async fn a_damaged_folder_is_one_clear_line() {
    let dir = Scratch::new("damaged");
    let data = dir.path().join("data");
    std::fs::create_dir_all(data.join("pg")).unwrap();
    let half = fails(&mut keystone(dir.path(), "free", "data")).await;
    assert!(half.contains("is not a complete cluster folder") && half.lines().count() == 1, "{half}");
    std::fs::remove_dir_all(data.join("pg")).unwrap();
    std::fs::write(data.join("secrets.json"), "{").unwrap();
    std::fs::write(data.join("version"), "1").unwrap();
    let damaged = fails(&mut keystone(dir.path(), "free", "data")).await;
    assert!(damaged.contains("secrets.json is damaged") && damaged.lines().count() == 1, "{damaged}");
    std::fs::remove_file(data.join("secrets.json")).unwrap();
    std::fs::create_dir_all(data.join("pg")).unwrap();
    std::fs::write(data.join("pg/PG_VERSION"), "9.6\n").unwrap();
    let old = fails(&mut keystone(dir.path(), "free", "data")).await;
    assert!(old.contains("PostgreSQL 9.6") || old.contains("belongs to user id"), "{old}");
}

#[tokio::test]
async fn the_demo_counts_frames_a_second_and_ends_by_itself() {
    let dir = Scratch::new("demo");
    let mut command = Command::new(crate::support::program("keystone-dev"));
    command.current_dir(dir.path()).stdin(Stdio::null()).kill_on_drop(true);
    command.args(["demo", "--for", "8s", "--json", "--media", "builtin", "--data", "data"]);
    command.args(["--port-base", "free"]);
    let output = tokio::time::timeout(UP_WITHIN, command.output()).await.unwrap().unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{stdout}{}", String::from_utf8_lossy(&output.stderr));
    let lines: Vec<serde_json::Value> = stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let total = lines.last().unwrap();
    let (totals, lines): (Vec<_>, Vec<_>) = lines.iter().partition(|line| line.get("total").is_some());
    // FFmpeg publishes two more streams, by RTMP and SRT.
    assert_eq!(totals.len(), 3, "{stdout}");
    assert_ne!(totals[0]["stream"], total["stream"], "{stdout}");
    assert!(totals.iter().all(|total| total["frames_video"].as_u64().unwrap() > 0), "{stdout}");
    let lines: Vec<_> = lines.into_iter().filter(|line| line["stream"] == total["stream"]).collect();
    assert!(lines.len() >= 3, "{stdout}");
    let frames: Vec<_> = lines.iter().map(|line| line["frames_video"].as_u64().unwrap()).collect();
    assert!(frames.windows(2).all(|pair| pair[0] < pair[1]), "frames rise: {frames:?}");
    assert_eq!(
        (&total["total"], &total["live"], &total["viewers"]),
        (&true.into(), &true.into(), &1.into()),
        "{total}"
    );
    assert!(total["frames_video"].as_u64().unwrap() >= 60 && total["frames_audio"].as_u64().unwrap() >= 100, "{total}");
    assert!(total["node"].as_str().unwrap().starts_with("node-") && total["media"] == "builtin", "{total}");
}

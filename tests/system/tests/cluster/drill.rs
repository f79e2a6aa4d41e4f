//! `keystone drill` against whole clusters.
use crate::{
    balancer::balance,
    support::{Up, eventually, has_srs, keeps_playing, metric, program},
};
use proto::stream::Visibility;
use reqwest::Method;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use std::{collections::BTreeSet, net::Ipv4Addr, process::Stdio, sync::Arc};
use supervisor::{config::Media, plan::Options, ports::Shape};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader, Lines},
    net::UdpSocket,
    process::{Child, ChildStdout, Command},
};

/// These debug builds are judged by lost frames. `keystone-trials drill` judges the gaps, with the default limit.
fn drill(up: &Up) -> Command {
    let mut command = Command::new(program("keystone"));
    command.args(["drill", "--json", "--max-gap-ms", "60000", "--data"]).arg(up.cluster.plan().data.root());
    if up.cluster.plan().options.shape.edges > 1 {
        command.args(["--backup-rtmp", &format!("rtmp://127.0.0.1:{}", up.cluster.plan().ports.edge_rtmp(1))]);
    }
    command.stdin(Stdio::null()).kill_on_drop(true);
    command
}

async fn run(up: &Up) -> Value {
    let output = drill(up).output().await.unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(output.status.code(), Some((report["passed"] != true).into()), "{report:#}");
    report
}

async fn interrupt(mut child: Child) -> Option<i32> {
    kill_process(Pid::from_raw(child.id().unwrap().try_into().unwrap()).unwrap(), Signal::INT).unwrap();
    child.wait().await.unwrap().code()
}

pub(crate) struct Watch {
    child: Child,
    reports: Lines<BufReader<ChildStdout>>,
}

impl Watch {
    pub(crate) fn start(up: &Up, port: u16) -> Self {
        let args = ["--watch", "--interval", "1s", "--listen", &format!("127.0.0.1:{port}")];
        let mut child = drill(up).args(args).stdout(Stdio::piped()).spawn().unwrap();
        Self { reports: BufReader::new(child.stdout.take().unwrap()).lines(), child }
    }

    pub(crate) async fn report(&mut self) -> Value {
        serde_json::from_str(&self.reports.next_line().await.unwrap().unwrap()).unwrap()
    }

    pub(crate) async fn stop(self) {
        assert_eq!(interrupt(self.child).await, Some(0));
    }
}

async fn get(up: &Up, path: &str) -> Value {
    up.admin.value(Method::GET, path, None).await.unwrap()
}

async fn streams(up: &Up) -> Value {
    get(up, "/v1/streams?owner=all").await["items"].take()
}

fn distinct<'a>(list: &'a Value, field: &str) -> BTreeSet<&'a str> {
    list.as_array().unwrap().iter().filter_map(|item| item[field].as_str()).collect()
}

#[tokio::test]
async fn it_moves_its_own_stream_and_no_other() {
    let up = Up::start_default(&[]).await;
    let other = up.stream(Visibility::Public).await.id;
    let _publisher = up.publish_whip(0, &other).await;
    let viewer = up.play_whep(1, &other).await;
    let before = up.live(&other).await;

    let report = run(&up).await;
    assert_eq!((&report["problems"], &report["notes"]), (&json!([]), &json!([])), "{report:#}");
    assert_eq!(distinct(&report["moves"], "step"), ["edge", "node"].into());
    assert_eq!(distinct(&report["results"], "edge"), distinct(&get(&up, "/v1/edges").await["items"], "id"));
    let rows = report["results"].as_array().unwrap();
    assert!(rows.len() == 9 && rows.iter().all(|row| row["frames"].as_u64() >= Some(75)), "{report:#}");

    let after = up.live(&other).await;
    assert_eq!((after.node, after.epoch, after.session), (before.node, before.epoch, before.session));
    keeps_playing(&viewer).await;
    assert_eq!(distinct(&streams(&up).await, "id"), [other.as_str()].into());
    up.stop().await;
}

#[tokio::test]
async fn on_one_server_it_says_what_cannot_move_and_leaves_nothing_behind() {
    let media = if has_srs() { Media::Srs } else { Media::Builtin };
    let shape = Shape { controls: 1, edges: 1, nodes: 1 };
    let up = Up::launch(media, &[crate::support::SHORT_RECONNECT_WINDOW], |options| Options { shape, ..options }).await;
    let as_user = [("KEYSTONE_API", &*up.cluster.admin().api), ("KEYSTONE_TOKEN", up.user.bearer().unwrap())];
    let refused = drill(&up).envs(as_user).output().await.unwrap();
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("administrators only"));

    let is_live = async || streams(&up).await[0].get("live").map(drop);
    let interrupted = drill(&up).spawn().unwrap();
    eventually("it publishes", &is_live).await;
    assert_eq!((interrupt(interrupted).await, streams(&up).await), (Some(130), json!([])));

    let mut killed = drill(&up).spawn().unwrap();
    eventually("it publishes", &is_live).await;
    killed.kill().await.unwrap();
    eventually("its broadcast ends", async || streams(&up).await[0].get("ended").map(drop)).await;

    let port = kit::testing::free_port();
    let mut watch = Watch::start(&up, port);
    let mut audit_logs = Vec::new();
    for _ in 0..2 {
        let report = watch.report().await;
        assert_eq!((&report["problems"], &report["moves"]), (&json!([]), &json!([])), "{report:#}");
        assert_eq!(report["notes"].to_string().matches("because only one").count(), 2, "{report:#}");
        let broadcasts = get(&up, &format!("/v1/streams/{}/broadcasts", report["stream"].as_str().unwrap())).await;
        assert_eq!(distinct(&broadcasts["items"], "id").len(), 1);
        audit_logs.push(get(&up, "/v1/audit").await);
    }
    assert_eq!(audit_logs[0], audit_logs[1]);
    assert!(metric(port, "keystone_drill_rounds_total{outcome=\"passed\"}").await >= 2);
    watch.stop().await;
    assert_eq!(streams(&up).await, json!([]));
    up.stop().await;
}

/// The test holds the edges' public UDP ports, as a NAT would.
#[tokio::test]
async fn it_fails_when_udp_is_blocked_or_an_address_is_wrong() {
    const PUBLIC: &str = "127.0.0.2";
    let up = Up::start_default(&[("WEBRTC_PUBLIC_ADDR", PUBLIC)]).await;
    let ports = up.cluster.plan().ports;
    let public = async |edge| Arc::new(UdpSocket::bind((PUBLIC, ports.edge_rtc(edge))).await.unwrap());
    let forward_to_first = |socket| tokio::spawn(balance(socket, (Ipv4Addr::LOCALHOST, ports.edge_rtc(0)).into()));
    forward_to_first(public(0).await);
    let blocked = public(1).await;
    let (second, _) = up.edges().await.into_iter().find(|(_, port)| *port == ports.edge_http(1)).unwrap();
    let has_only = |report: Value, problem: String| {
        let problems = report["problems"].as_array().unwrap();
        assert!(problems.len() == 1 && problems[0].as_str().unwrap().contains(&problem), "{report:#}");
    };

    let port = kit::testing::free_port();
    let mut watch = Watch::start(&up, port);
    has_only(watch.report().await, format!("{PUBLIC}:{} (edge {second}): no response by UDP", ports.edge_rtc(1)));
    assert_eq!(metric(port, "keystone_drill_failing").await, 1);
    watch.stop().await;

    // The second edge now advertises an address of the first.
    forward_to_first(blocked);
    has_only(run(&up).await, format!("no viewer reached edge {second}"));
    up.stop().await;
}

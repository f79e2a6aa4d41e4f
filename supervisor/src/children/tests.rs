use super::*;
use crate::users::RunAs;
use std::{net::SocketAddr, path::PathBuf};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};

struct Dir(PathBuf);

impl Dir {
    fn new(name: &str) -> Self {
        let dir = std::env::temp_dir().join(format!("keystone-supervisor-{}-{name}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        Self(dir)
    }

    /// A shell script as a child that is ready when `address` says PONG.
    fn child(&self, name: &str, script: &str, address: SocketAddr) -> Spec {
        Spec {
            name: name.to_owned(),
            program: "/bin/sh".into(),
            args: vec!["-c".into(), script.into()],
            env: vec![("PATH".into(), "/usr/bin:/bin".into())],
            dir: self.0.clone(),
            user: RunAs::Us,
            niceness: 0,
            log: self.0.join(format!("{name}.log")),
            secret: None,
            ready: Ready::Redis { address, password: String::new() },
            ready_within: Duration::from_secs(20),
            stop: rustix::process::Signal::TERM,
            stop_within: Duration::from_secs(20),
        }
    }

    /// A shell sets its traps some time after it starts, so the scripts log a line once they have.
    async fn until_logged(&self, name: &str, text: &str) {
        let log = self.0.join(format!("{name}.log"));
        while !std::fs::read_to_string(&log).unwrap_or_default().contains(text) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

impl Drop for Dir {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}

/// A fake Redis that is ready.
async fn pong() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut socket, _)) = listener.accept().await {
            let mut asked = [0; 64];
            drop(socket.read(&mut asked).await);
            drop(socket.write_all(b"+OK\r\n+PONG\r\n").await);
        }
    });
    address
}

#[tokio::test]
async fn an_early_exit_is_reported_with_its_code_and_log() {
    let dir = Dir::new("ends");
    let mut supervisor = Supervisor::default();
    let spec = dir.child(
        "quick",
        "echo first; printf '\\033[31mlast words\\033[0m\\n' >&2; exit 3",
        kit::testing::free_address(),
    );
    let error = supervisor.start(vec![spec]).await.unwrap_err().to_string();
    assert!(error.starts_with("quick ended with exit status: 3; last lines of "), "{error}");
    assert!(error.ends_with("quick.log:\n  first\n  last words"), "{error}");
}

#[tokio::test]
async fn an_exit_after_readiness_is_reported_while_another_child_starts() {
    let dir = Dir::new("late-exit");
    let mut supervisor = Supervisor::default();
    let specs = vec![
        dir.child("edge", "exec sleep 100", kit::testing::free_address()),
        dir.child("proxy", "sleep 0.5; exit 3", pong().await),
    ];
    let error = supervisor.start(specs).await.unwrap_err().to_string();
    assert!(error.starts_with("proxy ended with exit status: 3"), "{error}");
    supervisor.stop().await;
}

#[tokio::test]
async fn a_child_that_is_never_ready_is_reported_at_its_deadline() {
    let dir = Dir::new("never");
    let mut supervisor = Supervisor::default();
    let within = Duration::from_millis(200);
    let spec = Spec { ready_within: within, ..dir.child("slow", "exec sleep 100", kit::testing::free_address()) };
    let error = supervisor.start(vec![spec]).await.unwrap_err().to_string();
    assert!(error.contains("slow was not ready within 200ms (waiting for PONG from 127.0.0.1:"), "{error}");
    assert_eq!(supervisor.running().len(), 1);
    assert_eq!(supervisor.stop().await, [] as [&str; 0]);
}

#[tokio::test]
async fn a_missing_program_is_reported_and_the_rest_can_be_stopped() {
    let dir = Dir::new("missing");
    let mut supervisor = Supervisor::default();
    let here = dir.child("here", "exec sleep 100", pong().await);
    let gone = Spec { dir: "/no/such/folder".into(), ..dir.child("gone", "true", pong().await) };
    let error = supervisor.start(vec![here, gone]).await.unwrap_err();
    assert!(matches!(&error, ChildError::Spawn { name, .. } if name == "gone"), "{error}");
    supervisor.stop().await;
}

#[tokio::test]
async fn children_stop_in_reverse_order_with_their_own_signals() {
    let dir = Dir::new("order");
    let ready = pong().await;
    let script = |name: &str, signal: &str| {
        format!("trap 'echo {name} >> order; exit' {signal}; echo waits; while :; do sleep 0.05; done")
    };
    let mut supervisor = Supervisor::default();
    let store = Spec { stop: rustix::process::Signal::INT, ..dir.child("store", &script("store", "INT"), ready) };
    supervisor.start(vec![store]).await.unwrap();
    supervisor.start(vec![dir.child("front", &script("front", "TERM"), ready)]).await.unwrap();
    dir.until_logged("store", "waits").await;
    dir.until_logged("front", "waits").await;
    assert_eq!(supervisor.stop().await, [] as [&str; 0]);
    assert_eq!(std::fs::read_to_string(dir.0.join("order")).unwrap(), "front\nstore\n");
}

#[tokio::test]
async fn a_stuck_child_is_killed_after_its_deadline_and_reported() {
    let dir = Dir::new("stubborn");
    let ready = pong().await;
    let mut supervisor = Supervisor::default();
    let script = "trap '' TERM; echo deaf; while :; do sleep 0.05; done";
    let spec = Spec { stop_within: Duration::from_millis(100), ..dir.child("stubborn", script, ready) };
    supervisor.start(vec![spec]).await.unwrap();
    dir.until_logged("stubborn", "deaf").await;
    assert_eq!(supervisor.stop().await, ["stubborn"]);
}

#[tokio::test]
async fn a_crash_is_reported_and_a_requested_stop_is_not() {
    let dir = Dir::new("death");
    let ready = pong().await;
    let mut supervisor = Supervisor::default();
    let specs = ["kept", "other"].map(|name| dir.child(name, "exec sleep 100", ready));
    supervisor.start(specs.into()).await.unwrap();
    assert!(!supervisor.kill("kept").await.unwrap().success());
    assert!(supervisor.died_already().is_none());
    assert!(matches!(supervisor.kill("nobody").await, Err(ChildError::Unknown(name)) if name == "nobody"));
    supervisor.start_again("kept").await.unwrap();
    let pid = supervisor.running().iter().find(|(name, _)| *name == "other").unwrap().1;
    let pid = rustix::process::Pid::from_raw(i32::try_from(pid).unwrap()).unwrap();
    rustix::process::kill_process(pid, rustix::process::Signal::KILL).unwrap();
    let death = supervisor.died().await;
    assert_eq!((death.name.as_str(), death.status.code()), ("other", None));
    assert_eq!(supervisor.running().len(), 1);
    supervisor.stop().await;
}

#[tokio::test]
async fn a_one_off_gets_its_input_and_its_failure_is_reported() {
    let dir = Dir::new("once");
    let here = kit::testing::free_address();
    run_once(&dir.child("good", "read word; test \"$word\" = secret", here), "secret\n").await.unwrap();
    let failed = run_once(&dir.child("bad", "echo no >&2; exit 1", here), "").await.unwrap_err();
    assert!(failed.to_string().ends_with("bad.log:\n  no"), "{failed}");
    let within = Duration::from_millis(100);
    let late = run_once(&Spec { ready_within: within, ..dir.child("late", "exec sleep 100", here) }, "").await;
    assert!(matches!(late, Err(ChildError::NotReady { .. })));
}

#[tokio::test]
async fn a_child_gets_the_priority_that_nice_would_give_it() {
    let dir = Dir::new("nice");
    for niceness in [-10, 3] {
        let spec = Spec { niceness, ..dir.child("nice", "read -r line; nice", kit::testing::free_address()) };
        run_once(&spec, "go\n").await.unwrap();
        let expected =
            tokio::process::Command::new("nice").args(["-n", &niceness.to_string(), "nice"]).output().await.unwrap();
        let note = if expected.stderr.is_empty() {
            String::new()
        } else {
            format!("nice {}\n", crate::child::PRIORITY_REFUSED)
        };
        assert_eq!(std::fs::read(&spec.log).unwrap(), [note.into_bytes(), expected.stdout].concat());
    }
}

#[tokio::test]
async fn a_child_that_never_gets_ready_delays_no_other_restart() {
    let dir = Dir::new("restart");
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = silent.local_addr().unwrap();
    let child = |name| Spec {
        ready: Ready::Running,
        ready_within: Duration::from_secs(3_600),
        ..dir.child(name, "echo started; exec sleep 600", address)
    };
    let mut supervisor = Supervisor::default();
    supervisor.start(vec![child("slow"), child("other")]).await.unwrap();
    supervisor.find("slow").unwrap().spec.ready = Ready::Redis { address, password: String::new() };
    let first_runs = ["slow", "other"].map(|name| supervisor.find(name).unwrap().clone());
    let crashes = async {
        for Running { spec, orders, .. } in first_runs {
            dir.until_logged(&spec.name, "started\n").await;
            orders.send(Order::Signal(rustix::process::Signal::KILL)).await.unwrap();
            dir.until_logged(&spec.name, "started\nstarted\n").await;
        }
    };
    tokio::select! {
        () = crate::restart::keep_running(&mut supervisor, Duration::ZERO) => unreachable!(),
        done = tokio::time::timeout(Duration::from_secs(20), crashes) => done.expect("both continue their logs"),
    }
    assert_eq!(supervisor.running().len(), 2);
    assert_eq!(supervisor.stop().await, [""; 0]);
}

//! PostgreSQL fails over to a streaming standby during a broadcast.
use crate::{
    reconnect::{encoder, expect_frames, player},
    support::{Scratch, Up, keeps_playing, within},
};
use proto::api::CreateStream;
use reqwest::Method;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use std::time::{Duration, Instant};
use supervisor::{
    child::Spec,
    children::{Supervisor, run_once},
    config::Config,
    postgres::{Postgres, connect},
};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::watch,
};
use trials::media::SessionHandle;

const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
const FRAME_TIMEOUT: Duration = Duration::from_secs(1);
/// 10 s, which is longer than any lease.
const OUTAGE_FRAMES: u64 = 250;
const LEVEL: u8 = 120;

#[derive(Clone, Copy)]
enum Addressing {
    HostList,
    /// One address, whose new connections follow the primary, as with DNS or a load balancer.
    Proxy,
}

#[derive(Clone, Copy)]
enum Failure {
    /// The primary stops responding and closes no connection.
    Frozen,
    /// The primary restarts as a standby, and clients reconnect to it.
    Demoted,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_demoted_primary_behind_one_address_is_replaced() {
    Box::pin(fail_over(Addressing::Proxy, Failure::Demoted)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frozen_primary_behind_one_address_is_replaced() {
    Box::pin(fail_over(Addressing::Proxy, Failure::Frozen)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frozen_primary_in_a_list_of_hosts_is_replaced() {
    Box::pin(fail_over(Addressing::HostList, Failure::Frozen)).await;
}

async fn fail_over(addressing: Addressing, failure: Failure) {
    let mut servers = Servers::start().await;
    let up = Up::start_default(&[("DATABASE_URL", &servers.url(addressing).await)]).await;
    let (stream, ingest) = up.recorded_stream().await;
    let id = &stream.id;
    let new_stream = CreateStream { title: "New".to_owned(), ..CreateStream::default() };
    let platform = up.user.create_stream(&new_stream).await.unwrap();
    let server = format!("rtmp://127.0.0.1:{}/live", up.cluster.plan().ports.edge_rtmp(0));
    let output = json!({ "name": "Platform", "url": server, "stream_key": platform.stream_key });
    up.user.value(Method::POST, &format!("/v1/streams/{id}/outputs"), Some(&output)).await.unwrap();
    let _encoder = encoder(&ingest, LEVEL);
    let viewer = up.play_whep(1, id).await;
    let epochs = async || [up.live(id).await.epoch, up.live(&platform.stream.id).await.epoch];
    let before = epochs().await;
    let http = reqwest::Client::new();
    keeps_playing(&viewer).await;

    let failover = async {
        servers.fail(failure).await;
        let newcomer = async {
            expect_frames(&mut [player(&format!("{}/live/{id}.m3u8", up.cluster.origin()))], LEVEL).await;
        };
        tokio::join!(watch_frames(&viewer, OUTAGE_FRAMES), newcomer);
        servers.promote().await;
        let promoted = Instant::now();
        let write = async |control| {
            let url = format!("http://127.0.0.1:{}/v1/streams", up.cluster.plan().ports.control(control));
            let request = http.post(url).bearer_auth(up.user.bearer().unwrap()).json(&new_stream);
            let status = request.send().await.unwrap().status();
            assert!(status == 201 || status == 503, "{status}");
            (status == 201).then_some(())
        };
        let recovers = async |control| within(WRITE_TIMEOUT, "writes work", async || write(control).await).await;
        tokio::join!(recovers(0), recovers(1));
        println!("writes worked {:?} after the promotion", promoted.elapsed());
        for attempt in 0..32 {
            assert!(write(attempt % 2).await.is_some(), "a connection to the old primary is left");
        }
        up.grows(&up.recording(&stream).await.unwrap(), 3).await;
    };
    tokio::select! {
        () = failover => {}
        () = watch_frames(&viewer, u64::MAX) => {}
    }
    assert_eq!((viewer.stats().gaps, viewer.stats().frames_bad), (0, 0));
    assert_eq!(epochs().await, before, "the encoder or the restream has reconnected");
    assert_eq!(up.complete(&stream).await.gaps, 0);
    up.stop().await;
    servers.frozen.clear();
    servers.supervisor.stop().await;
}

/// Fails if the video stalls.
async fn watch_frames(viewer: &SessionHandle, count: u64) {
    let first = viewer.stats().frames_video;
    for seen in first..first.saturating_add(count) {
        viewer.until(FRAME_TIMEOUT, |stats| stats.frames_video > seen).await.expect("the video continues");
    }
}

/// A stopped process, which continues when this is dropped.
pub(crate) struct Frozen(Pid);

impl Drop for Frozen {
    fn drop(&mut self) {
        kill_process(self.0, Signal::CONT).ok();
    }
}

/// Stops a server and all its backends.
pub(crate) async fn freeze(server: &Postgres, supervisor: &Supervisor) -> Vec<Frozen> {
    let stop = |pid| {
        let pid = Pid::from_raw(pid).unwrap();
        kill_process(pid, Signal::STOP).unwrap();
        Frozen(pid)
    };
    let client = connect(&server.url("postgres")).await.unwrap();
    let (_, postmaster) = supervisor.running().into_iter().find(|(name, _)| *name == "postgres").unwrap();
    let mut frozen = vec![stop(postmaster.cast_signed())];
    let backends = client.query("SELECT pid FROM pg_stat_activity", &[]).await.unwrap();
    frozen.extend(backends.iter().map(|backend| stop(backend.get(0))));
    frozen
}

struct Servers {
    frozen: Vec<Frozen>,
    supervisor: Supervisor,
    primary: Postgres,
    standby: Postgres,
    /// The port that the proxy connects to.
    target: watch::Sender<u16>,
    _folders: [Scratch; 2],
}

impl Servers {
    async fn start() -> Self {
        let config = Config::from_process().unwrap();
        let folders = ["primary", "standby"].map(Scratch::new);
        let password = supervisor::secrets::random_text();
        let server = |folder: &Scratch| Postgres {
            bin: supervisor::tools::postgres_bin(&config).unwrap(),
            stores: folder.path().to_owned(),
            user: supervisor::users::of_store("postgres"),
            port: kit::testing::free_port(),
            password: password.clone(),
            log: folder.path().join("postgres.log"),
            env: config.passed_on.clone(),
            durable: false,
        };
        server(&folders[0]).prepare().await.unwrap();
        let primary = server(&folders[0]);
        let mut supervisor = Supervisor::default();
        supervisor.start(vec![primary.spec()]).await.unwrap();
        let standby = server(&folders[1]);
        standby.user.make_dir(&standby.dir()).unwrap();
        let args = format!(
            "--pgdata pg --write-recovery-conf --checkpoint fast --no-sync --dbname {}",
            primary.url("postgres")
        );
        let args = args.split(' ').map(Into::into).collect();
        run_once(&Spec { program: standby.bin.join("pg_basebackup"), args, ..standby.spec() }, "").await.unwrap();
        supervisor.start(vec![Spec { name: "standby".to_owned(), ..standby.spec() }]).await.unwrap();
        Self {
            frozen: Vec::new(),
            supervisor,
            target: watch::Sender::new(primary.port),
            primary,
            standby,
            _folders: folders,
        }
    }

    async fn url(&self, addressing: Addressing) -> String {
        if matches!(addressing, Addressing::HostList) {
            return self.standby.url("postgres").replace('@', &format!("@127.0.0.1:{},", self.primary.port));
        }
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let target = self.target.subscribe();
        let port = listener.local_addr().unwrap().port();
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                let port = *target.borrow();
                tokio::spawn(async move {
                    let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
                    client.set_nodelay(true).and(server.set_nodelay(true))?;
                    tokio::io::copy_bidirectional(&mut client, &mut server).await
                });
            }
        });
        Postgres { port, ..self.primary.clone() }.url("postgres")
    }

    async fn fail(&mut self, failure: Failure) {
        if matches!(failure, Failure::Demoted) {
            self.supervisor.stop_one("postgres").await.unwrap();
            let signal = self.primary.dir().join("standby.signal");
            std::fs::write(&signal, "").and_then(|()| self.primary.user.own(&signal)).unwrap();
            return self.supervisor.start_again("postgres").await.unwrap();
        }
        self.frozen = freeze(&self.primary, &self.supervisor).await;
    }

    async fn promote(&self) {
        let client = connect(&self.standby.url("postgres")).await.unwrap();
        assert!(client.query_one("SELECT pg_promote()", &[]).await.unwrap().get::<_, bool>(0));
        self.target.send_replace(self.standby.port);
    }
}

//! What sessions cost control-api, Redis and PostgreSQL, at each tenfold step.
//!
//! The edges run in this process, with all their reporting code. Their viewers are simulated: they make a player's requests, but carry no media.

mod visit;

use crate::{
    cluster::{pid, until, with_cluster},
    report::Report,
};
use anyhow::{Context as _, ensure};
use edge::{app::App, clients::sessions::Lease, config::Config};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use kit::{
    env::Env,
    kv::{Cmd, Kv, Redis, RedisConfig},
};
use proto::{
    SessionId, StreamId,
    internal::{Credential, EdgeSession},
    session::Protocol,
};
use reqwest::Method;
use std::{collections::VecDeque, net::Ipv4Addr, time::Duration};
use supervisor::{api::Api, cluster::Cluster, ports::Shape};
use tokio::{
    sync::oneshot,
    task::JoinSet,
    time::{Instant, interval, sleep},
};
use tokio_util::sync::CancellationToken;
use trials::scenarios::{Cost, Usage};
use visit::Edge;

const SHAPE: Shape = Shape { controls: 2, edges: 1, nodes: 1 };
const SESSIONS_MIN: usize = 10_000;
const SESSIONS_PER_EDGE: usize = 5_000;
const SESSIONS_PER_STREAM: usize = 100;
const VISIT: Duration = Duration::from_secs(600);
/// Viewers join as fast as control-api lists them, with at most this many on their way.
const JOINING_MAX: usize = 10_000;
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
/// A multiple of the intervals of all reports.
const SAMPLE_DURATION: Duration = Duration::from_secs(30);
const JOIN_INTERVAL: Duration = Duration::from_millis(300);
/// Short, so that Redis gets the viewers' requests one by one.
const CHURN_INTERVAL: Duration = Duration::from_millis(1);
/// Two cores cannot make every viewer's polls, so their cost is measured on this many.
const POLLS: usize = 10_000;
const CONCURRENT_POLLS: usize = 16;
/// Allows for the variation of the cluster's own commands.
const COMMANDS_PER_POLL_MAX: f64 = 0.05;
const SESSIONS_DERIVED: f64 = 1e6;
const REDIS_THREADS_MAX: f64 = 0.5;
const REDIS_BYTES: &[&str] = &["total_net_input_bytes", "total_net_output_bytes"];
/// 2 Mbit/s.
const BYTES_PER_SECOND: u64 = 250_000;
const GROWTH_MAX: f64 = 1.2;
const SERVICES: [&str; 3] = ["control-api", "Redis", "PostgreSQL"];

/// Goes up to `most` sessions.
pub async fn run(most: usize) -> anyhow::Result<Report> {
    trials::hostile::raise_files()?;
    with_cluster(SHAPE, async |cluster, api| {
        let settings = edge_settings(cluster);
        let kv =
            Redis::connect(&RedisConfig::read(&mut Env::new(settings.clone()))).await.map_err(anyhow::Error::msg)?;
        let mut fleet = Fleet::default();
        let mut report = Report::new("Simulated sessions");
        let mut previous = None::<[f64; 3]>;
        let _stop = fleet.stop.clone().drop_guard();
        for sessions in
            std::iter::successors(Some(SESSIONS_MIN), |count| Some(count * 10)).take_while(|count| *count <= most)
        {
            fleet.grow(sessions, cluster, api, &settings).await?;
            let before = usage(cluster)?;
            let traffic = redis_total(&kv, REDIS_BYTES).await?;
            fleet.churn().await?;
            let after = usage(cluster)?;
            let traffic = redis_total(&kv, REDIS_BYTES).await? - traffic;
            let listed = viewers(api).await?;
            ensure!(listed.abs_diff(sessions) * 100 <= sessions, "control-api lists {listed} of {sessions} viewers");
            let costs = [0, 1, 2].map(|index| after[index].since(&before[index]));
            let cores = costs.each_ref().map(Cost::cores);
            for (index, service) in SERVICES.into_iter().enumerate() {
                report.add(format!("{sessions}: CPU of {service}"), 100.0 * cores[index], "% of a core");
                report.add(format!("{sessions}: memory of {service}"), costs[index].mib(), "MiB");
                if let Some(previous) = previous {
                    report.add_wanted(
                        format!("{sessions}: growth of that CPU per session"),
                        cores[index] / previous[index] / 10.0,
                        "×",
                        GROWTH_MAX,
                    );
                }
            }
            report.add(
                format!("{sessions}: traffic of Redis"),
                traffic * 8e-6 / SAMPLE_DURATION.as_secs_f64(),
                "Mbit/s",
            );
            supervisor::say::note(&format!("{sessions} sessions: cores of {SERVICES:?}: {cores:.3?}"));
            if let Some([_, redis, _]) = previous {
                let per_session = (cores[1] - redis) / (0.9 * sessions as f64);
                let threads = per_session.mul_add(SESSIONS_DERIVED - sessions as f64, cores[1]);
                report.add_wanted(
                    format!("{sessions}: Redis at a million, derived"),
                    threads,
                    "threads",
                    REDIS_THREADS_MAX,
                );
            } else {
                let commands = fleet.commands_per_poll(&Api::new(&cluster.admin().api), &kv).await?;
                report.add_wanted("Redis commands per status and drain poll", commands, "", COMMANDS_PER_POLL_MAX);
            }
            previous = Some(cores);
        }
        Ok(report)
    })
    .await
}

fn edge_settings(cluster: &Cluster) -> Vec<(String, String)> {
    let redis = &cluster.plan().redis;
    let url = format!("redis://:{}@127.0.0.1:{}", redis.password, redis.port);
    let off = ["EDGE_RTMP_LISTEN", "EDGE_SRT_LISTEN", "EDGE_FFMPEG", "EDGE_CPU_LIMIT"].map(|name| (name, "off"));
    let others = [
        ("REDIS_URL", &*url),
        ("EDGE_LISTEN", "127.0.0.1:0"),
        ("EDGE_RTC_LISTEN", "127.0.0.1:0"),
        ("EDGE_DRAIN_SECONDS", "0"),
    ];
    others.into_iter().chain(off).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

#[derive(Default)]
struct Fleet {
    edges: Vec<Edge>,
    streams: Vec<StreamId>,
    /// Oldest first, each with its edge.
    viewers: VecDeque<SimulatedViewer>,
    node: Option<(proto::NodeId, proto::ServiceId)>,
    stop: CancellationToken,
}

impl Fleet {
    async fn grow(
        &mut self,
        sessions: usize,
        cluster: &Cluster,
        api: &Api,
        settings: &[(String, String)],
    ) -> anyhow::Result<()> {
        until("the media node has sent a heartbeat", async || {
            Ok(api.nodes().await?.items.iter().any(|node| node.info.is_some()))
        })
        .await?;
        self.node = api.nodes().await?.items.pop().and_then(|node| node.info.map(|info| (info.id, info.service)));
        self.streams = (0..sessions / SESSIONS_PER_STREAM)
            .map(|number| StreamId::parse(&format!("s{number}")))
            .collect::<Result<_, _>>()?;
        create_streams(cluster, self.streams.len()).await?;
        while self.edges.len() < sessions / SESSIONS_PER_EDGE {
            self.edges.push(start_edge(Config::read(Env::new(settings.to_vec()))?, self.stop.clone()).await?);
        }
        let mut listed = 0;
        let mut advanced_at = Instant::now();
        while listed < sessions {
            for number in self.viewers.len()..sessions.min(listed + JOINING_MAX) {
                self.join(number / SESSIONS_PER_EDGE, self.streams[number / SESSIONS_PER_STREAM].clone())?;
            }
            sleep(JOIN_INTERVAL).await;
            if std::mem::replace(&mut listed, viewers(api).await?) < listed {
                advanced_at = Instant::now();
            }
            ensure!(advanced_at.elapsed() < JOIN_TIMEOUT, "control-api lists only {listed} of {sessions} viewers");
        }
        // Viewers leave at all edges, and not in the order of their joining.
        self.viewers.make_contiguous().sort_by_key(|viewer| viewer.lease.session.id());
        // The history of the joins is stored meanwhile.
        sleep(SAMPLE_DURATION / 3).await;
        Ok(())
    }

    fn join(&mut self, edge: usize, stream: StreamId) -> anyhow::Result<EdgeSession> {
        let (node, service) = self.node.clone().context("there is no media node")?;
        let record = EdgeSession {
            id: SessionId::from_bytes(kit::random::bytes()),
            stream,
            protocol: Protocol::Webrtc,
            node,
            service,
            epoch: 1,
            client: Ipv4Addr::from(kit::random::bytes::<4>()).into(),
            credential: Credential::Open,
            opened_ms: kit::clock::unix_ms(),
        };
        let lease = self.edges[edge].broker.cluster.replica.sessions.simulate_viewer(record.clone());
        self.viewers.push_back(SimulatedViewer { lease, record: record.clone(), edge });
        Ok(record)
    }

    /// Behind a load balancer, a request seldom reaches the session's own edge.
    fn other_edge(&self, edge: usize) -> &Edge {
        &self.edges[(edge + 1) % self.edges.len()]
    }

    /// Redis's commands during [`POLLS`] pairs of polls, less those of an equally long time without.
    async fn commands_per_poll(&self, anonymous: &Api, kv: &Kv) -> anyhow::Result<f64> {
        let commands = async || redis_total(kv, &["total_commands_processed"]).await;
        let started = Instant::now();
        let before = commands().await?;
        let polls = stream::iter(self.viewers.iter().take(POLLS)).map(anyhow::Ok);
        polls
            .try_for_each_concurrent(CONCURRENT_POLLS, |SimulatedViewer { record: viewer, edge, .. }| async move {
                anonymous.stream(&viewer.stream).await?;
                self.other_edge(*edge).request(Method::GET, viewer, "?check=drain").await
            })
            .await?;
        let after = commands().await?;
        sleep(started.elapsed()).await;
        Ok(((after - before) - (commands().await? - after)) / POLLS as f64)
    }

    /// Replaces viewers at the rate of their visits, and counts their bytes.
    async fn churn(&mut self) -> anyhow::Result<()> {
        let mut requests = JoinSet::new();
        let mut ticks = interval(CHURN_INTERVAL);
        let started = Instant::now();
        let mut replaced = 0;
        let mut second = 0;
        while started.elapsed() < SAMPLE_DURATION {
            ticks.tick().await;
            while replaced * VISIT.as_millis() < self.viewers.len() as u128 * started.elapsed().as_millis() {
                let SimulatedViewer { lease, record: leaving, edge } =
                    self.viewers.pop_front().context("there are no viewers")?;
                let joining = self.join(edge, leaving.stream.clone())?;
                let own = self.edges[edge].clone();
                let other = self.other_edge(edge).clone();
                requests.spawn(async move {
                    other.request(Method::DELETE, &leaving, "").await?;
                    drop(lease);
                    own.admit(&joining).await
                });
                replaced += 1;
            }
            if started.elapsed().as_secs() >= second {
                self.viewers.iter().for_each(|viewer| viewer.lease.count_sent(3 * BYTES_PER_SECOND));
                second += 3;
            }
        }
        requests.join_all().await.into_iter().collect()
    }
}

/// The API's rate limit would make this take an hour.
async fn create_streams(cluster: &Cluster, count: usize) -> anyhow::Result<()> {
    let sql = format!(
        "INSERT INTO streams (id, owner_id, title, visibility)
         SELECT 's' || n, (SELECT id FROM users LIMIT 1), 'Benchmark', 'public' FROM generate_series(0, {count} - 1) n ON CONFLICT DO NOTHING"
    );
    let postgres = &cluster.plan().postgres;
    let output = tokio::process::Command::new(postgres.bin.join("psql"))
        .args([&postgres.url("keystone"), "-c", &sql])
        .output()
        .await?;
    ensure!(output.status.success(), "psql: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

pub(crate) async fn start_edge(config: Config, stop: CancellationToken) -> anyhow::Result<Edge> {
    let (built, edge) = oneshot::channel();
    let http = reqwest::Client::builder().no_proxy().build()?;
    std::thread::spawn(move || {
        actix_web::rt::System::new().block_on(async {
            let app = App::build(config).await?;
            built.send(Edge { broker: app.broker.clone(), address: app.address, http }).ok();
            app.run(stop).await
        })
    });
    edge.await.context("an edge did not start")
}

async fn viewers(api: &Api) -> anyhow::Result<usize> {
    let totals = api.value("GET".parse()?, "/v1/cluster", None).await?;
    Ok(totals["viewers"].as_u64().context("the cluster has no count of viewers")?.try_into()?)
}

struct SimulatedViewer {
    lease: Lease,
    record: EdgeSession,
    /// The index of its edge.
    edge: usize,
}

/// The usage of each of the [`SERVICES`].
fn usage(cluster: &mut Cluster) -> anyhow::Result<[Usage; 3]> {
    let controls = [pid(cluster, "control-0")?, pid(cluster, "control-1")?];
    Ok([Usage::of_all(controls)?, Usage::of(pid(cluster, "redis")?)?, Usage::of(pid(cluster, "postgres")?)?])
}

/// The sum of these counters of `INFO stats`.
async fn redis_total(kv: &Kv, names: &[&str]) -> anyhow::Result<f64> {
    let info = kv.one(Cmd::on("INFO", "stats")).await?;
    let value = |line: &str| line.split_once(':').filter(|(name, _)| names.contains(name))?.1.parse::<f64>().ok();
    Ok(info.text().context("Redis has no statistics")?.lines().filter_map(value).sum())
}

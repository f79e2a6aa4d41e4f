//! One scenario: waits for a steady state, injects a fault, measures the recovery, and restores the cluster.

use super::{
    audience::{Audience, StreamWithKey, probe, stall},
    feeds::Feeds,
    observer::{Control, Observer, watch},
    row::{DRAIN, FREEZE, Kind, Row},
    tally::{At, longest_admission_gap, losses},
};
use anyhow::Context as _;
use rustix::process::Signal;
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use supervisor::{cluster::Cluster, say};

/// The timeout for a steady state before a fault.
const STEADY_TIMEOUT: Duration = Duration::from_secs(25);
/// The timeout for detecting a fault.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(20);
/// The timeout for recovery. It exceeds every limit, to distinguish a late recovery from none.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(40);
/// The clients' media timeout plus one poll. Session tables are compared only after it.
const CLIENT_TIMEOUT: Duration = Duration::from_millis(3_500);
/// The minimum time for which a fault is observed.
const OBSERVATION_MIN: Duration = Duration::from_secs(6);
/// The timeout for a restarted media node to be up.
const RESTART_TIMEOUT: Duration = Duration::from_secs(40);

/// The cluster and clients that all scenarios share.
pub(crate) struct Runner<'a> {
    pub(crate) cluster: &'a mut Cluster,
    pub(crate) observer: Observer,
    pub(crate) audience: &'a Audience,
    pub(crate) feeds: Feeds,
    /// Streams that new publishers use.
    pub(crate) spare: Vec<StreamWithKey>,
    pub(crate) redis_outage: Duration,
}

/// A fault and the processes that it affects.
struct Fault {
    kind: Kind,
    name: String,
    /// The affected media node.
    node: Option<String>,
    /// The processes that do not respond during the fault.
    silent: BTreeSet<String>,
}

/// How the cluster got over a fault.
struct Recovery {
    detect: Option<Duration>,
    lasted: Duration,
    fault_ended: At,
    /// When the session tables agreed again, or how they still differ.
    converged: Result<At, String>,
}

impl Runner<'_> {
    /// Runs one scenario. An error becomes a failed row.
    pub(crate) async fn play(&mut self, kind: Kind) -> Row {
        let flowing = self.audience.settled(STEADY_TIMEOUT).await;
        if flowing < self.audience.size() {
            say::note(&format!(
                "chaos: {} of {} clients have media before {}",
                flowing,
                self.audience.size(),
                kind.title()
            ));
        }
        self.feeds.settled(STEADY_TIMEOUT).await;
        if kind.hits_node()
            && let Err(why) = self.feeds.gather(&self.observer).await
        {
            return Row::failed(kind, "-".to_owned(), format!("{why:#}"));
        }
        if self
            .observer
            .until(STEADY_TIMEOUT, async |observer| observer.table_difference().await.is_none())
            .await
            .is_none()
        {
            let why = self.observer.table_difference().await.unwrap_or_default();
            say::note(&format!("chaos: session tables differ before {}: {why}", kind.title()));
        }
        let placements = self.observer.placements().await;
        let fault = self.fault(kind, &placements).await;
        let target = match kind {
            Kind::Redis => format!("{} s", self.redis_outage.as_secs()),
            Kind::Partition | Kind::Freeze => format!("{} for {} s", fault.name, FREEZE.as_secs()),
            Kind::Drain => format!("{} in {} s", fault.name, DRAIN.as_secs()),
            Kind::Node | Kind::Restart | Kind::Prober | Kind::Postgres | Kind::Edge | Kind::Upgrade => {
                fault.name.clone()
            }
        };
        say::note(&format!("chaos: {} ({target})", kind.title()));
        let row = match self.measure(&fault, &placements).await {
            Ok(row) => Row { target, ..row },
            Err(why) => Row::failed(kind, target, why.to_string()),
        };
        if let Err(why) = self.restore(&fault).await {
            say::note(&format!("chaos: after {}: {why}", kind.title()));
        }
        row
    }

    async fn fault(&self, kind: Kind, placements: &BTreeMap<String, String>) -> Fault {
        let mut loads: BTreeMap<&str, usize> = BTreeMap::new();
        placements.values().for_each(|node| *loads.entry(node).or_default() += 1);
        if kind.hits_node() {
            let shared = self.feeds.nodes_with_both(placements);
            loads.retain(|node, _| shared.contains(node));
        }
        let busiest = loads.into_iter().max_by_key(|(_, load)| *load).map_or("node-0", |(node, _)| node).to_owned();
        let fault_at = |name: &str, node: Option<String>| Fault {
            kind,
            name: name.to_owned(),
            node,
            silent: BTreeSet::from([name.to_owned()]),
        };
        match kind {
            Kind::Node | Kind::Freeze | Kind::Restart => fault_at(&busiest, Some(busiest.clone())),
            Kind::Drain => Fault { silent: BTreeSet::new(), ..fault_at(&busiest, Some(busiest.clone())) },
            Kind::Prober => fault_at(&self.prober(&busiest).await, None),
            Kind::Redis => fault_at("redis", None),
            Kind::Postgres => fault_at("postgres", None),
            Kind::Edge => fault_at(&format!("edge-{}", self.cluster.plan().options.shape.edges - 1), None),
            Kind::Upgrade => Fault { silent: BTreeSet::new(), ..fault_at("all services", None) },
            Kind::Partition => fault_at(&format!("control-{}", self.cluster.plan().options.shape.controls - 1), None),
        }
    }

    /// The child process that probes `node`. control-api reports the prober's id, and its port identifies the child.
    async fn prober(&self, node: &str) -> String {
        let first = "control-0".to_owned();
        let Some(control) = self.observer.controls.first() else { return first };
        let shown = control.get(&format!("/v1/nodes/{node}")).await.unwrap_or_default();
        let listed = control.get("/v1/controls").await.unwrap_or_default();
        let Some(id) = shown["prober"].as_str() else { return first };
        let all = listed["items"].as_array().into_iter().flatten();
        let url = all.filter(|info| info["id"] == id).find_map(|info| info["url"].as_str()).unwrap_or_default();
        let port = |url: &str| url.trim_end_matches('/').rsplit(':').next().map(str::to_owned);
        let found = self.observer.controls.iter().find(|control| port(&control.base) == port(url));
        found.map_or(first, |control| control.name.clone())
    }

    /// An edge's id, found by its port.
    async fn edge_id(&self, name: &str) -> anyhow::Result<String> {
        let plan = self.cluster.plan();
        let index = (0..plan.options.shape.edges).find(|index| format!("edge-{index}") == name);
        let port = plan.ports.edge_http(index.context("no such edge")?);
        let listed = self.control()?.get("/v1/edges").await.context("control-api did not list the edges")?;
        let mut all = listed["items"].as_array().into_iter().flatten();
        let here = all.find(|edge| edge["listen"].as_str().is_some_and(|at| at.ends_with(&format!(":{port}"))));
        here.and_then(|edge| edge["id"].as_str())
            .map(str::to_owned)
            .with_context(|| format!("{name} is not registered"))
    }

    /// Injects the fault, and measures until the cluster recovers or the timeout expires.
    async fn measure(&mut self, fault: &Fault, placements: &BTreeMap<String, String>) -> anyhow::Result<Row> {
        let on_it = placements.iter().filter(|(_, node)| Some(*node) == fault.node.as_ref());
        let mut affected: BTreeSet<String> = on_it.map(|(stream, _)| stream.clone()).collect();
        let mut expected = BTreeSet::new();
        if fault.kind == Kind::Edge {
            // Media passes through the edge, so its clients lose their sessions, as do the viewers of its publishers.
            let edge = self.edge_id(&fault.name).await?;
            affected.extend(self.audience.streams_through(&edge));
            expected = self.audience.shared.edges.on(&edge);
            expected.extend(self.audience.of_streams(&affected));
        }
        if fault.kind == Kind::Upgrade {
            expected = (0..self.audience.size()).collect();
        }
        let began = self.audience.shared.began;
        let duplicates = watch(&self.observer);
        let stall = stall();
        let publish = probe(&self.audience.shared, self.spare_streams());
        let view = probe(&self.audience.shared, self.unaffected_streams(&affected));
        // Let the probes' first attempts finish before the fault.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let from: At = began.elapsed();
        self.feeds.reset();
        let recovery = self.inject(fault).await?;
        let rest = OBSERVATION_MIN.saturating_sub(began.elapsed().saturating_sub(from));
        tokio::time::sleep(rest).await;
        let until: At = began.elapsed();
        let published = publish.read().clone();
        let viewed = view.read().clone();
        let mut answers: BTreeMap<u16, usize> = BTreeMap::new();
        for attempt in published.iter().chain(&viewed) {
            if attempt.done >= from {
                *answers.entry(attempt.status).or_default() += 1;
            }
        }
        self.feeds.settled(RECOVERY_TIMEOUT).await;
        Ok(Row {
            failed: None,
            feeds: self.feeds.losses(|stream| fault.node.is_some() && affected.contains(stream)),
            losses: losses(&self.audience.events(), from, &expected),
            detect: recovery.detect,
            publish: longest_admission_gap(&published, from, until),
            watch: longest_admission_gap(&viewed, from, until),
            lasted: recovery.lasted,
            converged: recovery.converged.map(|at| at.saturating_sub(recovery.fault_ended)),
            duplicates: duplicates.read().clone(),
            answers,
            stall: *stall.read(),
            ..Row::failed(fault.kind, String::new(), String::new())
        })
    }

    /// Waits for media at all clients and for the session tables to converge. Returns that time, or the remaining difference.
    async fn until_recovered(&self, responsive: &Observer) -> Result<At, String> {
        let began = self.audience.shared.began;
        let all = self.audience.size();
        self.audience.settled(RECOVERY_TIMEOUT).await;
        let converged =
            responsive.until(RECOVERY_TIMEOUT, async |observer| observer.table_difference().await.is_none()).await;
        match converged {
            Some(_) => Ok(began.elapsed()),
            None => Err(format!(
                "{}; {} of {all} clients have media",
                responsive.table_difference().await.unwrap_or_default(),
                self.audience.flowing()
            )),
        }
    }

    fn spare_streams(&self) -> Vec<(proto::ids::StreamId, Option<String>)> {
        self.spare.iter().map(|keyed| (keyed.stream.clone(), Some(keyed.key.clone()))).collect()
    }

    fn unaffected_streams(&self, affected: &BTreeSet<String>) -> Vec<(proto::ids::StreamId, Option<String>)> {
        let publishers = (0..self.audience.size()).filter(|client| self.audience.is_publisher(*client));
        let streams = publishers.filter_map(|client| self.audience.stream_of(client));
        streams.filter(|stream| !affected.contains(stream.as_str())).map(|stream| (stream.clone(), None)).collect()
    }

    /// Injects the fault, and waits for detection and recovery.
    async fn inject(&mut self, fault: &Fault) -> anyhow::Result<Recovery> {
        let responsive = self.observer.without(&fault.silent);
        let name = fault.name.as_str();
        let began = self.audience.shared.began;
        let injected: At = began.elapsed();
        match fault.kind {
            Kind::Node | Kind::Prober | Kind::Edge => {
                self.cluster.children().kill(name).await?;
                let died: At = began.elapsed();
                let (detect, converged) = tokio::join!(self.time_to_detect(fault, &responsive), async {
                    // Everything appears healthy until the clients time out.
                    tokio::time::sleep(CLIENT_TIMEOUT).await;
                    self.until_recovered(&responsive).await
                });
                return Ok(Recovery { detect, lasted: Duration::ZERO, fault_ended: died, converged });
            }
            Kind::Upgrade => {
                self.upgrade().await?;
                let fault_ended: At = began.elapsed();
                let lasted = fault_ended.saturating_sub(injected);
                let converged = self.until_recovered(&self.observer).await;
                return Ok(Recovery { detect: None, lasted, fault_ended, converged });
            }
            Kind::Postgres | Kind::Restart => {
                self.cluster.children().stop_one(name).await?;
                self.cluster.children().start_again(name).await?;
            }
            Kind::Redis => drop(self.cluster.children().stop_one(name).await?),
            Kind::Partition | Kind::Freeze => self.cluster.children().signal(name, Signal::STOP)?,
            Kind::Drain => {
                let body = json!({"deadline_seconds": DRAIN.as_secs()});
                self.control()?.post(&format!("/v1/nodes/{name}:drain"), &body).await?;
            }
        }
        let lasts = fault.kind.duration(self.redis_outage);
        let detect = self.time_to_detect(fault, &responsive).await;
        tokio::time::sleep(lasts.saturating_sub(began.elapsed().saturating_sub(injected))).await;
        if fault.kind == Kind::Redis {
            self.cluster.children().start_again(name).await?;
        } else if matches!(fault.kind, Kind::Partition | Kind::Freeze) {
            self.cluster.children().signal(name, Signal::CONT)?;
        }
        let fault_ended: At = began.elapsed();
        tokio::time::sleep(CLIENT_TIMEOUT).await;
        let converged = self.until_recovered(&self.observer).await;
        Ok(Recovery { detect, lasted: lasts, fault_ended, converged })
    }

    /// The time to detect the fault; `None` on timeout, or if there is nothing to detect.
    async fn time_to_detect(&self, fault: &Fault, responsive: &Observer) -> Option<Duration> {
        let name = fault.name.as_str();
        let shape = self.cluster.plan().options.shape;
        match fault.kind {
            Kind::Node | Kind::Freeze => {
                responsive
                    .until(DETECTION_TIMEOUT, async |observer| {
                        observer.all_report(name, |n| n["state"] == "down").await
                    })
                    .await
            }
            Kind::Drain => {
                responsive
                    .until(DETECTION_TIMEOUT, async |observer| {
                        observer.all_report(name, |n| n["draining"] == true).await
                    })
                    .await
            }
            Kind::Prober | Kind::Partition => {
                until_fewer(responsive, "/v1/controls", usize::from(shape.controls)).await
            }
            Kind::Edge => until_fewer(responsive, "/v1/edges", usize::from(shape.edges)).await,
            Kind::Redis => until_redis_is_missed(responsive).await,
            Kind::Postgres | Kind::Restart | Kind::Upgrade => None,
        }
    }

    /// Restarts one process after the other, as for a patch release. SIGTERM lets an edge drain.
    async fn upgrade(&mut self) -> anyhow::Result<()> {
        let shape = self.cluster.plan().options.shape;
        let controls = (0..shape.controls).map(|at| format!("control-{at}"));
        for name in controls.chain((0..shape.edges).map(|at| format!("edge-{at}"))) {
            let edge = if name.starts_with("edge") { Some(self.edge_id(&name).await?) } else { None };
            self.cluster.children().stop_one(&name).await?;
            self.cluster.children().start_again(&name).await?;
            // Like an operator, wait for this edge's clients to reconnect before restarting the next.
            if let Some(edge) = edge {
                self.observer.until(STEADY_TIMEOUT, async |_| self.audience.shared.edges.on(&edge).is_empty()).await;
                self.audience.settled(STEADY_TIMEOUT).await;
                self.feeds.settled(STEADY_TIMEOUT).await;
            }
        }
        Ok(())
    }

    fn control(&self) -> anyhow::Result<&Control> {
        self.observer.controls.first().context("there is no control-api")
    }

    /// Restores the cluster for the next scenario.
    async fn restore(&mut self, fault: &Fault) -> anyhow::Result<()> {
        let name = fault.name.as_str();
        match fault.kind {
            Kind::Redis | Kind::Postgres | Kind::Upgrade => {}
            Kind::Partition => self.cluster.children().signal(name, Signal::CONT)?,
            Kind::Freeze | Kind::Restart => self.until_up(name).await?,
            Kind::Node | Kind::Prober | Kind::Edge => {
                self.cluster.children().start_again(name).await?;
                if let Some(node) = &fault.node {
                    self.until_up(node).await?;
                }
            }
            Kind::Drain => drop(self.control()?.post(&format!("/v1/nodes/{name}:undrain"), &json!({})).await?),
        }
        Ok(())
    }

    async fn until_up(&self, node: &str) -> anyhow::Result<()> {
        let up = async |observer: &Observer| observer.all_report(node, |node| node["state"] == "up").await;
        let took = self.observer.until(RESTART_TIMEOUT, up).await;
        let took = took.with_context(|| format!("{node} is not up {RESTART_TIMEOUT:?} after its restart"))?;
        say::note(&format!("chaos: {node} is up again {} after its start", super::row::seconds(took)));
        Ok(())
    }
}

/// The time until every running control-api lists fewer than `all` processes.
async fn until_fewer(responsive: &Observer, list: &str, all: usize) -> Option<Duration> {
    let less = async |observer: &Observer| {
        observer.counted(list).await.iter().all(|count| count.is_some_and(|count| count < all))
    };
    responsive.until(DETECTION_TIMEOUT, less).await
}

/// The time until every control-api reports Redis as unavailable.
async fn until_redis_is_missed(responsive: &Observer) -> Option<Duration> {
    let unavailable = async |observer: &Observer| {
        let requests = observer.controls.iter().map(async |control| control.misses_redis().await);
        futures_util::future::join_all(requests).await.into_iter().all(|unavailable| unavailable)
    };
    responsive.until(DETECTION_TIMEOUT, unavailable).await
}
